package compare

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
)

// currentTimeWindow is how far from the start of a run a time may be and still count as the current time.
const currentTimeWindow = 24 * time.Hour

var (
	timePattern = regexp.MustCompile(`\d{4}-\d\d-\d\d[T ]\d\d:\d\d[\d:.]*(Z|[+-][\d:]+)?|\b\d{10}\b`)
	uidPattern  = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)
	hashPattern = regexp.MustCompile(`\b[0-9a-f]{8,}\b`)
	portPattern = regexp.MustCompile(`\b\d{5}\b`)
)

// Normalizer replaces the parts of names and values that are bound to differ between runs: the
// run's namespace and ports, the current time, and the UIDs and generated names of its objects.
//
// It replaces only what it can recognize. Any other random value stays as it is, varies between the
// baseline runs, and is then reported as not compared. A Normalizer is safe for concurrent use.
type Normalizer struct {
	namespace string
	now       time.Time
	scenario  string

	mu      sync.RWMutex
	ports   map[string]string    // The variable for each port number.
	uids    map[types.UID]string // The normalized name of each object.
	deleted map[types.UID]bool   // Each object that SetDeleted has seen has an entry.
	aliases []alias              // Longest first, because one name may contain another.
}

// alias is the replacement for the name of an object that has another name in each run.
type alias struct {
	name, replacement string
	uids              []types.UID // The objects that have had this name.
}

// NewNormalizer returns a Normalizer for a run that starts at now. scenario is the text of the
// run's steps. A time or a hash that occurs in that text is the same in all runs, and is not replaced.
func NewNormalizer(namespace string, now time.Time, scenario string) *Normalizer {
	return &Normalizer{
		namespace: namespace, now: now, scenario: scenario,
		ports: map[string]string{}, uids: map[types.UID]string{}, deleted: map[types.UID]bool{},
	}
}

// AddPort makes the Normalizer replace a port number with a variable such as $PORT1.
func (n *Normalizer) AddPort(port, variable string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.ports[port] = variable
}

// AddObject makes the Normalizer recognize the UID and the name of an object. It remembers both
// after the object has been deleted, because a controller may reuse a generated name.
func (n *Normalizer) AddObject(o *unstructured.Unstructured) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if _, isKnown := n.uids[o.GetUID()]; isKnown {
		return
	}
	const suffixLength = 5 // The API server appends this many characters to metadata.generateName.
	name, replacement := o.GetName(), o.GetName()
	if prefix := o.GetGenerateName(); prefix != "" && strings.HasPrefix(name, prefix) && len(name) == len(prefix)+suffixLength {
		replacement = prefix + "*"
	}
	if i := slices.IndexFunc(n.aliases, func(a alias) bool { return a.name == name }); i >= 0 {
		n.aliases[i].uids = append(n.aliases[i].uids, o.GetUID())
	} else if replacement = n.normalizeName(replacement); replacement != n.replaceNamespace(name) {
		n.aliases = append(n.aliases, alias{name, replacement, []types.UID{o.GetUID()}})
		slices.SortStableFunc(n.aliases, func(a, b alias) int { return len(b.name) - len(a.name) })
	}
	n.uids[o.GetUID()] = n.objectName(o.GetKind(), o.GetNamespace(), name)
}

// SetDeleted records whether an object has been deleted. A reference to a deleted object then
// differs from a reference to an existing object with the same normalized name.
func (n *Normalizer) SetDeleted(o *unstructured.Unstructured, isDeleted bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.deleted[o.GetUID()] = isDeleted
}

// isNameDeleted reports whether no object has the name of an alias any more. An object that
// SetDeleted has never seen does not count, because it may come from a dry run.
func (n *Normalizer) isNameDeleted(a alias) bool {
	exists := func(uid types.UID) bool {
		isDeleted, wasSeen := n.deleted[uid]
		return wasSeen && !isDeleted
	}
	return !slices.ContainsFunc(a.uids, exists) && slices.ContainsFunc(a.uids, func(uid types.UID) bool { return n.deleted[uid] })
}

// NameOf returns a name for an object that is the same in all runs. It has the form Kind/name, or
// Kind/namespace/name outside the run's namespace. A * stands for a generated part, a UID or a hash.
func (n *Normalizer) NameOf(o *unstructured.Unstructured) string {
	return n.Name(o.GetKind(), o.GetNamespace(), o.GetName())
}

// Name is NameOf for the parts of a name. An empty name becomes *.
func (n *Normalizer) Name(kind, namespace, name string) string {
	n.mu.RLock()
	defer n.mu.RUnlock()
	return n.objectName(kind, namespace, name)
}

func (n *Normalizer) objectName(kind, namespace, name string) string {
	name = n.normalizeName(cmp.Or(name, "*"))
	if namespace != "" && namespace != n.namespace {
		name = n.replaceNamespace(namespace) + "/" + name
	}
	return kind + "/" + name
}

func (n *Normalizer) normalizeName(name string) string {
	for _, a := range n.aliases {
		name = strings.ReplaceAll(name, a.name, a.replacement)
	}
	name = uidPattern.ReplaceAllString(n.replaceNamespace(name), "*")
	return hashPattern.ReplaceAllStringFunc(name, func(hash string) string {
		if strings.Contains(n.scenario, hash) {
			return hash
		}
		return "*"
	})
}

// Text normalizes a value, a path or a message.
func (n *Normalizer) Text(text string) string {
	n.mu.RLock()
	defer n.mu.RUnlock()
	for _, a := range n.aliases {
		if n.isNameDeleted(a) {
			a.replacement = "<deleted " + a.replacement + ">"
		}
		text = strings.ReplaceAll(text, a.name, a.replacement)
	}
	text = n.replaceNamespace(text)
	if !strings.ContainsAny(text, "0123456789") { // Most texts need none of the regular expressions.
		return text
	}
	text = uidPattern.ReplaceAllStringFunc(text, n.replaceUID)
	text = timePattern.ReplaceAllStringFunc(text, n.replaceTime)
	return portPattern.ReplaceAllStringFunc(text, func(port string) string { return cmp.Or(n.ports[port], port) })
}

func (n *Normalizer) replaceNamespace(text string) string {
	return strings.ReplaceAll(text, n.namespace, "$NAMESPACE")
}

func (n *Normalizer) replaceUID(uid string) string {
	switch name, isKnown := n.uids[types.UID(uid)]; {
	case !isKnown:
		return uid
	case n.deleted[types.UID(uid)]:
		return "<UID of deleted " + name + ">"
	default:
		return "<UID of " + name + ">"
	}
}

// replaceTime replaces a date with a time of day, or a Unix time in seconds, if it is near the present.
func (n *Normalizer) replaceTime(text string) string {
	var t time.Time
	if seconds, err := strconv.ParseInt(text, 10, 64); err == nil {
		t = time.Unix(seconds, 0)
	} else {
		const layout = "2006-01-02T15:04" // The seconds and the time zone make no difference here.
		t, _ = time.Parse(layout, strings.Replace(text[:len(layout)], " ", "T", 1))
	}
	if t.Sub(n.now).Abs() > currentTimeWindow || strings.Contains(n.scenario, text) {
		return text
	}
	return "<time>"
}
