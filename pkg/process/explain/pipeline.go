package explain

import (
	"strings"
	"time"

	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/controller"
)

// These constants limit how many objects and reconcile outcomes are sent to the web page.
const (
	maxListedObjects  = 100
	maxListedOutcomes = 20
)

// pipeline is the response of /debug/pipeline. It holds the data that the web page shows for one
// controller. The script in page.html depends on the field names.
type pipeline struct {
	Kind, Name string // the resource, and the name of the controller
	Now        time.Time
	Standby    diagnosis
	Watches    []watchStatus
	Others     []watchStatus
	Queues     queueSummaries // the queues of all controllers
	Recent     []controller.Outcome
	Verdicts   map[verdict]int // the number of objects with each verdict, ignoring the filter
	Objects    []diagnosis     // the most severe diagnoses that match the filter
}

// filter selects the objects that the web page lists. The zero value selects all objects.
type filter struct {
	verdict verdict
	text    string // a lowercase substring to find in the key or the cause
}

func (f filter) matches(d diagnosis) bool {
	if f.verdict != "" && f.verdict != d.Verdict {
		return false
	}
	return f.text == "" || strings.Contains(strings.ToLower(d.Key+" "+d.Why), f.text)
}

func (v *controllerView) pipeline(f filter, queues queueSummaries) pipeline {
	now := time.Now()
	s := v.snapshot()
	recent := v.Queue.Recent()
	verdicts, objects := v.diagnoseAll(s, f)
	return pipeline{
		Kind:     v.name(),
		Name:     v.Queue.Name(),
		Now:      now,
		Standby:  s.standby,
		Watches:  s.watches,
		Others:   s.otherWatches,
		Queues:   queues,
		Recent:   recent[max(0, len(recent)-maxListedOutcomes):],
		Verdicts: verdicts,
		Objects:  objects,
	}
}

// diagnoseAll diagnoses every cached object without sending requests to the API server. verdicts
// counts the objects that have each verdict, regardless of f. listed holds the most severe
// diagnoses that match f, up to maxListedObjects.
func (v *controllerView) diagnoseAll(s *snapshot, f filter) (verdicts map[verdict]int, listed []diagnosis) {
	// Avoid nil, which would be encoded as null in JSON.
	verdicts = map[verdict]int{}
	listed = []diagnosis{}
	for _, o := range v.objects() {
		key := cache.MetaObjectToName(o)
		d := s.diagnose(key, o, v.rememberedLive(key, o))
		verdicts[d.Verdict]++
		if f.matches(d) {
			listed = append(listed, d)
		}
		// Sorting and truncating in batches is much cheaper than sorting all objects at the end.
		if len(listed) == 5*maxListedObjects {
			listed = mostSevere(listed, maxListedObjects)
		}
	}
	listed = mostSevere(listed, maxListedObjects)
	for n, d := range listed {
		listed[n] = d.sanitized()
	}
	return verdicts, listed
}
