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

// currentTimeWindow is the maximum distance between a timestamp and the start of the run for the
// timestamp to be treated as the current time.
const currentTimeWindow = 24 * time.Hour

var (
	timePattern = regexp.MustCompile(`\d{4}-\d\d-\d\d[T ]\d\d:\d\d[\d:.]*(Z|[+-][\d:]+)?|\b\d{10}\b`)
	uidPattern  = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)
	hashPattern = regexp.MustCompile(`\b[0-9a-f]{8,}\b`)
	portPattern = regexp.MustCompile(`\b\d{5}\b`)
)

// Normalizer makes objects from different test runs comparable. It replaces the parts of names and
// values that always differ between runs with placeholders. These parts are the namespace, ports,
// current timestamps, UIDs and generated names.
//
// Other random values are left unchanged. They vary between the runs without faults, so the report
// lists them as not compared. A Normalizer is safe for concurrent use.
type Normalizer struct {
	namespace string
	now       time.Time
	scenario  string

	mu      sync.RWMutex
	ports   map[string]string    // maps a port number to its variable
	uids    map[types.UID]string // maps a UID to the normalized name of the object
	deleted map[types.UID]bool   // contains every UID that was passed to SetDeleted
	aliases []alias              // longest name first, because one name can contain another
	ids     []externalID         // longest ID first
}

// alias maps an object name that differs in each run to a stable replacement, for example
// "web-x7k2p" to "web-*".
type alias struct {
	name, replacement string
	uids              []types.UID // all objects that ever had this name
}

// NewNormalizer returns a Normalizer for a run that uses the given namespace and starts at the time
// now. scenario is the text of all steps. Timestamps and hashes that appear in this text are not
// replaced, because they are the same in every run.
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

// AddObject registers the UID and the name of o, so that the Normalizer can replace them. Both stay
// registered after the object is deleted, because a controller can reuse a generated name.
func (n *Normalizer) AddObject(o *unstructured.Unstructured) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if _, isKnown := n.uids[o.GetUID()]; isKnown {
		return
	}
	const suffixLength = 5 // the API server appends this many characters to generateName
	name := o.GetName()
	replacement := o.GetName()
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

// SetDeleted records whether o is deleted. The Normalizer marks references to deleted objects, as
// in "<deleted web-*>", so that they differ from references to existing objects.
func (n *Normalizer) SetDeleted(o *unstructured.Unstructured, isDeleted bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.deleted[o.GetUID()] = isDeleted
}

func (n *Normalizer) isDeleted(o *unstructured.Unstructured) bool {
	n.mu.RLock()
	defer n.mu.RUnlock()
	return n.deleted[o.GetUID()]
}

// isNameDeleted reports whether all objects with the name a.name were deleted. It considers only
// objects that were passed to SetDeleted, because other objects can come from a dry run. If there
// are no such objects, it returns false.
func (n *Normalizer) isNameDeleted(a alias) bool {
	exists := func(uid types.UID) bool {
		isDeleted, wasSeen := n.deleted[uid]
		return wasSeen && !isDeleted
	}
	return !slices.ContainsFunc(a.uids, exists) && slices.ContainsFunc(a.uids, func(uid types.UID) bool { return n.deleted[uid] })
}

// NameOf returns a name for o that is the same in all runs. The name has the form Kind/name, or
// Kind/namespace/name if o is outside the run's namespace. Generated suffixes, UIDs and hashes in
// the name are replaced with *.
func (n *Normalizer) NameOf(o *unstructured.Unstructured) string {
	return n.Name(o.GetKind(), o.GetNamespace(), o.GetName())
}

// Name is like NameOf, but takes the kind, namespace and name instead of an object. An empty name
// is replaced with *.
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

// Text returns text with its generated names, namespace, UIDs, external IDs, current timestamps and
// ports replaced by placeholders. The text can be a field value, a field path or a message.
func (n *Normalizer) Text(text string) string {
	n.mu.RLock()
	defer n.mu.RUnlock()
	text = n.replaceIDs(text)
	for _, a := range n.aliases {
		if n.isNameDeleted(a) {
			a.replacement = "<deleted " + a.replacement + ">"
		}
		text = strings.ReplaceAll(text, a.name, a.replacement)
	}
	text = n.replaceNamespace(text)
	// Fast path: most texts contain no digits, and need no regular expressions.
	if !strings.ContainsAny(text, "0123456789") {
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

// replaceTime returns "<time>" if text is a timestamp within a day of the start of the run. It
// returns other timestamps unchanged, including timestamps that appear in the scenario. text must
// be a date with a time of day, or a Unix time in seconds.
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
