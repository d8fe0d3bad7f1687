package child

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// This file restates the rule for dropped and excluded fields from docs/reference/controller.md. It
// predicts, for a kind in the table, which fields Apply removes although a plain apply would not.

// clause names one part of the rule. The long test fails unless each clause decides some release.
type clause string

const (
	goesUpdated     clause = "a field that an update shares goes"
	goesContainer   clause = "a container whose image we applied goes"
	goesPartOfItem  clause = "a list item of which an applier has a part goes"
	goesPartHandler clause = "a handler of which an applier has a part goes"
	goesType        clause = "a type that was applied goes"
	goesPort        clause = "a port that was applied goes"
	goesUndone      clause = "a field that the revision has recorded goes"
	goesExcluded    clause = "an excluded field goes"
	goesProbe       clause = "the rest of a probe or a hook goes"
	goesRanges      clause = "source ranges go with the type"

	staysReplicas   clause = "replicas stay"
	staysFinalizer  clause = "a finalizer stays"
	staysReference  clause = "an owner reference stays"
	staysRanges     clause = "source ranges stay"
	staysAnnotation clause = "an annotation of a Service stays"
	staysContainer  clause = "a container whose image we did not apply stays"
	staysVolume     clause = "a volume that another writer mounts stays"
	staysApplied    clause = "what another manager has applied stays"
	staysUnrecorded clause = "a field that the revision has not recorded stays"
	staysOutside    clause = "a shared field stays outside the table"

	refusedThenPlain clause = "a refused takeover is followed by a plain apply"
	refusedType      clause = "a refused takeover of the type is an error"
	rejectedShared   clause = "a rejected configuration takes no shared field"
	repairedInvalid  clause = "a release arrives that a plain apply rejects"
)

var allClauses = []clause{
	goesUpdated, goesContainer, goesPartOfItem, goesPartHandler, goesType, goesPort, goesUndone, goesExcluded, goesProbe, goesRanges,
	staysReplicas, staysFinalizer, staysReference, staysRanges, staysAnnotation, staysContainer, staysVolume, staysApplied,
	staysUnrecorded, staysOutside, refusedThenPlain, refusedType, rejectedShared, repairedInvalid,
}

// isInTable reports whether the rule applies to the resource. For the others, Apply is a plain apply.
func (b *bench) isInTable() bool {
	table := []string{"deployments", "statefulsets", "daemonsets", "replicasets", "cronjobs", "services"}
	return slices.Contains(table, b.resource.Resource)
}

// staysSilently returns the clause for a shared field that stays without an Event, or "".
func staysSilently(path string) clause {
	switch {
	case path == "spec replicas":
		return staysReplicas
	case isWithin(path, "metadata finalizers"):
		return staysFinalizer
	case isWithin(path, "metadata ownerReferences"):
		return staysReference
	}
	return ""
}

// model holds the state before one release, and what the rule says about it.
type model struct {
	*managers
	kind            string
	live, desired   map[string]any // the leaves of the child and of the configuration
	configured, has pathSet        // the paths of the configuration and of the child

	dropped pathSet // what we have applied, or an undo has brought back, and is not configured
	// unrecorded holds what an undo without a record has written. It stays, and Events can name it.
	unrecorded pathSet
	// goes and stays hold the decisions about the shared fields. Each path stands for all below it.
	goes, stays map[string]clause
	// excluded holds what goes if there is a takeover, or if a plain apply is Invalid.
	excluded map[string]clause
}

// newModel applies the rule. recorded holds the paths that the revision has recorded, if the last
// write was an undo.
func newModel(live object, m *managers, desired map[string]any, recorded pathSet) *model {
	d := &model{
		managers: m, kind: live.GetKind(), live: leavesOf(live.Object), desired: leavesOf(desired),
		configured: pathsOf(desired), has: pathsOf(live.Object),
		dropped: pathSet{}, goes: map[string]clause{}, stays: map[string]clause{}, excluded: map[string]clause{},
	}
	d.findDropped(recorded)
	for _, path := range d.shared() {
		d.decide(path)
	}
	d.keepMountedVolumes()
	d.excludeAlternatives()
	d.excludePorts()
	d.excludeDependents()
	return d
}

func (d *model) findDropped(recorded pathSet) {
	undone := d.byName[undoManager]
	if len(d.ours) == 0 {
		recorded = nil // A child that we have not applied, as after a restore, has no dropped fields.
	}
	if recorded != nil && len(recorded) == 0 {
		d.unrecorded = undone
	}
	isOurs := func(path string) bool { return d.ours[path] || (undone[path] && recorded[path]) }
	isForeignItem := func(path string) bool { return isItem(path) && !isOurs(path) && !d.configured[path] }
	for path := range d.fieldPaths {
		isOwnMetadata := strings.Contains(path, "steadwatch.tejo.dev/") || strings.HasSuffix(path, "#owner-uid")
		// An update also manages each struct and list that it creates. Only their content counts.
		isParent := !isItem(path) && len(d.theirs.within(path)) > 1
		if isOurs(path) && !d.configured[path] && !isOwnMetadata && !isParent && !slices.ContainsFunc(prefixesOf(path), isForeignItem) {
			d.dropped[path] = true
		}
	}
}

// shared returns the dropped paths that another writer manages too.
func (d *model) shared() []string {
	return slices.DeleteFunc(d.dropped.sorted(), func(path string) bool { return !d.theirs[path] })
}

var (
	containerPath = regexp.MustCompile(`(containers|initContainers) #\S+$`)
	handlerPath   = regexp.MustCompile(`^(.*(?:Probe|preStop)) (exec|httpGet|tcpSocket|sleep)`)
)

// decide records whether a shared path goes or stays.
func (d *model) decide(path string) {
	// A dropped list item is decided as a whole, unless a plain apply removes it too.
	prefixes := prefixesOf(path)
	if i := slices.IndexFunc(prefixes, func(p string) bool { return isItem(p) && d.dropped[p] }); i >= 0 {
		if !d.theirs[prefixes[i]] {
			d.goes[path] = goesUpdated
			return
		}
		path = prefixes[i]
	}
	isService, isContainer, handler := d.kind == "Service", containerPath.MatchString(path), handlerPath.FindString(path)
	switch {
	case staysSilently(path) != "":
		d.stays[path] = staysSilently(path)
	case isService && (path == ranges || path == rangesAnnotation):
		d.stays[path] = staysRanges
	case isService && isWithin(path, "metadata annotations"):
		d.stays[path] = staysAnnotation
	case isContainer && !d.dropped[path+" image"]:
		d.stays[path] = staysContainer
	case isContainer && d.applied[path+" image"]:
		d.stays[path] = staysApplied
	case isContainer:
		d.goes[path] = goesContainer
	case !d.applied[path] && !d.ours[path]:
		d.goes[path] = goesUndone
	case !d.applied[path]:
		d.goes[path] = goesUpdated
	case isService && path == serviceType:
		d.goes[path] = goesType
	case isService && isWithin(path, "spec ports"):
		d.goes[path] = goesPort
	case mountPath.MatchString(path+" name") && d.applied[path+" name"]:
		d.stays[path] = staysApplied
	case isItem(path) && !d.isAllApplied(path):
		d.goes[path] = goesPartOfItem
	case handler != "" && !d.configured[handler] && !d.isAllApplied(handler):
		d.goes[path] = goesPartHandler
	default:
		d.stays[path] = staysApplied
	}
}

// isAllApplied reports whether other managers have applied all that was dropped within root.
func (d *model) isAllApplied(root string) bool {
	return !slices.ContainsFunc(d.dropped.within(root), func(path string) bool { return !d.applied[path] })
}

// vanishes reports whether path, or a path above it, is dropped and does not stay.
func (d *model) vanishes(path string) bool {
	return slices.ContainsFunc(prefixesOf(path), func(p string) bool { return d.goes[p] != "" || (d.dropped[p] && !d.theirs[p]) })
}

var mountPath = regexp.MustCompile(`^((.*) (?:containers|initContainers) #\S+ volumeMounts #\S+) name$`)

func (d *model) keepMountedVolumes() {
	for path, name := range d.live {
		match := mountPath.FindStringSubmatch(path)
		if match == nil || !d.theirs[match[1]] || d.vanishes(match[1]) {
			continue
		}
		if mounted := match[2] + " volumes #" + name.(string); d.goes[mounted] != "" {
			delete(d.goes, mounted)
			d.stays[mounted] = staysVolume
		}
	}
}

// alternatives matches the fields of which a struct can have only one.
var alternatives = regexp.MustCompile(`((Probe|preStop) (exec|httpGet|tcpSocket|sleep)|env #\S+ (value|valueFrom)|` +
	`volumes #\S+ (emptyDir|configMap))$`)

// typedStructs maps a struct with a type to its other field, and to the only type that allows it.
var typedStructs = map[string]struct{ field, allowedBy string }{
	"strategy":       {"rollingUpdate", "RollingUpdate"},
	"updateStrategy": {"rollingUpdate", "RollingUpdate"},
	"seccompProfile": {"localhostProfile", "Localhost"},
}

func (d *model) excludeAlternatives() {
	for path := range d.has {
		parent, name := splitPath(path)
		if d.configured[path] || !d.configured[parent] {
			continue
		}
		_, parentName := splitPath(parent)
		typed, isTyped := typedStructs[parentName]
		switch {
		case alternatives.MatchString(path) && slices.ContainsFunc(d.configured.within(parent), alternatives.MatchString):
		case !isTyped || (d.kind == "DaemonSet" && parentName == "updateStrategy"): // which allows any combination
			continue
		case name == typed.field && d.configured[parent+" type"] && d.desired[parent+" type"] != typed.allowedBy:
		case name == "type" && d.configured[parent+" "+typed.field] && d.live[path] != typed.allowedBy:
		default:
			continue
		}
		d.excluded[path] = goesExcluded
	}
}

// excludePorts excludes each port that has the name of another, configured port.
func (d *model) excludePorts() {
	for port := range d.has {
		list, _ := splitPath(port)
		hasSameName := func(other string) bool { return isItem(other) && d.desired[other+" name"] == d.live[port+" name"] }
		if strings.HasSuffix(list, " ports") && !d.configured[port] && slices.ContainsFunc(d.configured.within(list), hasSameName) {
			d.excluded[port] = goesExcluded
		}
	}
}

var requiredByHandler = regexp.MustCompile(handlerPath.String() + ` (command|port|seconds)$`)

// excludeDependents excludes the fields that are invalid without a field that vanishes.
func (d *model) excludeDependents() {
	for path := range d.dropped {
		handler, _ := splitPath(path)
		if match := requiredByHandler.FindStringSubmatch(path); match != nil && d.vanishes(path) && d.excluded[handler] == "" {
			d.excluded[match[1]] = goesProbe
		}
	}
	if d.desired[serviceType] == "LoadBalancer" || (!d.configured[serviceType] && !d.vanishes(serviceType)) {
		return
	}
	for _, path := range []string{ranges, rangesAnnotation} {
		if d.has[path] {
			d.excluded[path] = goesRanges
		}
	}
}

// takeover returns the paths that Apply must try to remove, given whether a plain apply is Invalid.
func (d *model) takeover(isInvalid bool) map[string]clause {
	taken := maps.Clone(d.goes)
	if isInvalid || len(taken) > 0 {
		maps.Copy(taken, d.excluded)
	}
	return taken
}
