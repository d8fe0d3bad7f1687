package explain

import (
	"strings"
	"time"

	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/controller"
)

// How much the page lists.
const (
	maxListedObjects  = 100
	maxListedOutcomes = 20
)

// pipeline is all that the page shows of one controller. page.html reads the fields by these names.
type pipeline struct {
	Kind, Name string // of the resource and of the controller
	Now        time.Time
	Standby    diagnosis
	Watches    []watchStatus
	Others     []watchStatus
	Queues     queueSummaries // of all controllers
	Recent     []controller.Outcome
	Verdicts   map[verdict]int // counts all objects, whatever the filter
	Objects    []diagnosis     // the worst that match the filter
}

// filter selects the objects that the page lists. Its zero value selects all.
type filter struct {
	verdict verdict
	text    string // in lower case; a part of the key or of the cause
}

func (f filter) matches(d diagnosis) bool {
	if f.verdict != "" && f.verdict != d.Verdict {
		return false
	}
	return f.text == "" || strings.Contains(strings.ToLower(d.Key+" "+d.Why), f.text)
}

func (v *controllerView) pipeline(f filter, queues queueSummaries) pipeline {
	now, s, recent := time.Now(), v.snapshot(), v.Queue.Recent()
	verdicts, objects := v.diagnoseAll(s, f)
	return pipeline{
		Kind:     v.name(),
		Name:     v.Queue.Name,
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

// diagnoseAll counts the verdicts of all cached objects, and returns the worst of those that match a filter. It sends no request.
func (v *controllerView) diagnoseAll(s *snapshot, f filter) (verdicts map[verdict]int, listed []diagnosis) {
	verdicts, listed = map[verdict]int{}, []diagnosis{} // not nil, which would be null in JSON
	for _, o := range v.objects() {
		key := cache.MetaObjectToName(o)
		d := s.diagnose(key, o, v.rememberedLive(key, o))
		verdicts[d.Verdict]++
		if f.matches(d) {
			listed = append(listed, d)
		}
		if len(listed) == 5*maxListedObjects { // sorting in batches is much cheaper than sorting all at the end
			listed = mostSevere(listed, maxListedObjects)
		}
	}
	listed = mostSevere(listed, maxListedObjects)
	for n, d := range listed {
		listed[n] = d.sanitized()
	}
	return verdicts, listed
}
