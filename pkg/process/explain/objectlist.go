package explain

import (
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/controller"
)

// objectList holds the state of one controller and the diagnoses of all its objects, at one point
// in time. It is safe for concurrent use, so that all open web pages can share it.
type objectList struct {
	overview
	diagnoses []diagnosis // the most severe first
	keys      int         // the number of objects, or of keys in the queue if that is higher
	// searchTexts returns the key and the cause of each diagnosis, in lower case.
	searchTexts func() []string
	// lastSearch spares the work for a page that polls with the same filter.
	lastSearch atomic.Pointer[search]
}

// overview is the part of an objectList that no filter affects.
type overview struct {
	Kind, Name string    // the resource, and the name of the controller
	Now        time.Time // when the list was made
	Standby    diagnosis
	Unlisted   diagnosis // why objects can be missing from the list, or the zero value
	Watches    []watchStatus
	Others     []watchStatus
	Queue      queueSummary
	Recent     []controller.Outcome
	Verdicts   map[verdict]int // the number of objects with each verdict
}

// diagnoseAll diagnoses every cached object. It sends no request to the API server.
func (t *addedTarget) diagnoseAll() *objectList {
	now := time.Now()
	s := t.snapshot()
	recent := t.Queue.Recent()
	objects := t.objects()
	verdicts := map[verdict]int{}
	diagnoses := make([]diagnosis, len(objects))
	for n, o := range objects {
		key := cache.MetaObjectToName(o)
		diagnoses[n] = s.diagnose(key, o, t.rememberedLive(key, o))
		verdicts[diagnoses[n].Verdict]++
	}
	diagnoses = mostSevere(diagnoses, len(diagnoses))
	return &objectList{
		overview: overview{
			Kind:     t.name(),
			Name:     t.Queue.Name(),
			Now:      now,
			Standby:  s.standby,
			Unlisted: s.diagnoseList().sanitized(),
			Watches:  s.watches,
			Others:   s.otherWatches,
			Queue:    addedTargets{t}.summarizeQueues("")[0],
			Recent:   recent[max(0, len(recent)-maxListedOutcomes):],
			Verdicts: verdicts,
		},
		diagnoses: diagnoses,
		keys:      max(len(objects), len(s.entries)),
		searchTexts: sync.OnceValue(func() []string {
			texts := make([]string, len(diagnoses))
			for n, d := range diagnoses {
				texts[n] = strings.ToLower(d.Key + " " + d.Why)
			}
			return texts
		}),
	}
}

// diagnoseList reports a problem if a cache of the primary objects is stale or has no CRD, because
// objects can then be missing. Otherwise, and on a standby, it returns the zero diagnosis.
func (s *controllerState) diagnoseList() diagnosis {
	for _, w := range s.watches {
		switch {
		case s.standby.Verdict == unknown, !s.isOfPrimaryResource(w), w.Syncing:
		case w.Err != nil:
			return diagnosis{Verdict: broken, Stage: atWatch, Why: w.describeError(""), Do: w.advice()}
		case w.NotInstalled:
			return diagnosis{Verdict: unknown, Stage: atWatch, Why: "the CRD " + w.Resource + " is not installed",
				Do: "Install it. The controller then continues automatically."}
		}
	}
	return diagnosis{}
}

// A list is reused for listReuse times as long as it took, so lists take about 1 % of one
// core for any number of objects and of open pages. In a process that waits for the CPU, a list
// takes far longer than it computes. maxReusePerKey keeps the page of such a process current too:
// it allows 6 seconds for 10,000 keys.
const (
	listReuse      = 100
	maxReusePerKey = 600 * time.Microsecond
)

// sharedObjectList holds the latest list of one controller. It is safe for concurrent use.
type sharedObjectList struct {
	mu      sync.Mutex
	latest  *objectList
	expires time.Time
}

// get returns the latest list. If that has expired, get first replaces it by calling take.
func (s *sharedObjectList) get(take func() *objectList) *objectList {
	s.mu.Lock()
	defer s.mu.Unlock()
	start := time.Now()
	if start.Before(s.expires) {
		return s.latest
	}
	s.latest = take()
	s.expires = start.Add(min(listReuse*time.Since(start), maxReusePerKey*time.Duration(s.latest.keys)))
	return s.latest
}
