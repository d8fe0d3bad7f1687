package webapp

import (
	"context"
	"strings"
	"sync"
	"time"

	"golang.org/x/time/rate"
	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/podstatus"
	"github.com/steadwatch/steadwatch/pkg/controller/status"
)

// Pods are not watched, because a cache of them would be larger than all others together. They are listed for the
// WebApps that keep waiting for them.
const (
	// minListInterval is the least time between two lists, for all WebApps together.
	minListInterval = 200 * time.Millisecond
	// firstCheckDelay lets an ordinary rollout finish without a list.
	firstCheckDelay = 20 * time.Second
	// minCheckInterval is the least time between two lists for one WebApp.
	minCheckInterval = 15 * time.Second
	// slowPodThreshold is how long a pod that reports no failure may take before the status names it.
	slowPodThreshold = 15 * time.Second
	// podListTimeout bounds how long a list holds a worker.
	podListTimeout = 10 * time.Second
)

// commandPrefix introduces the command with which a message about a pod ends.
const commandPrefix = ". For more: "

// checkPods returns why the pods of app are not ready, or "", and when to check again. d is the Deployment, or nil. It lists
// the pods only if that is due and the rate limit allows it, and otherwise returns the cause that it has found last.
func (c *Controller) checkPods(ctx context.Context, app *v1alpha1.WebApp, d *appsv1.Deployment) (cause string, _ controller.Result) {
	key := cache.MetaObjectToName(app)
	if d == nil || !waitsForPods(d) { // also right after each change to d, so a new rollout starts afresh
		c.podChecks.forget(key)
		return "", controller.Result{}
	}
	check, found := c.podChecks.get(key)
	if !found {
		check = c.podChecks.newCheck(reportedCause(app))
	}
	if isDue := !time.Now().Before(check.due); isDue && c.podChecks.limiter.Allow() {
		check = podCheck{cause: c.findCause(ctx, app, check.cause), due: c.podChecks.nextDue()}
	}
	c.podChecks.set(key, check)
	return check.cause, controller.Result{RequeueAfter: check.requeueDelay(), Reason: "waiting for pods"}
}

// waitsForPods reports whether the Deployment controller has seen the latest spec, and has pods that are not available.
func waitsForPods(d *appsv1.Deployment) bool {
	return d.Status.ObservedGeneration >= d.Generation && d.Status.AvailableReplicas < d.Status.Replicas
}

// findCause lists the pods of app and returns a message that names one, or "". It returns the previous message for as long
// as that is true, so that neither a retry of the kubelet nor a second pod with a problem causes a write.
func (c *Controller) findCause(ctx context.Context, app *v1alpha1.WebApp, previous string) string {
	ctx, cancel := context.WithTimeout(ctx, podListTimeout)
	defer cancel()
	problems, err := podstatus.Problems(ctx, c.kube.CoreV1().Pods(app.Namespace), selector(app.Name).String())
	if err != nil { // the status is right without a cause, so the reconcile has not failed
		klog.FromContext(ctx).Error(err, "Cannot find out why pods are not ready")
		return previous
	}
	for _, p := range problems {
		if strings.HasPrefix(previous, status.Sanitize(p.Summary)) {
			return previous
		}
	}
	for _, p := range problems {
		if p.Failing || time.Since(p.Since) >= slowPodThreshold {
			return status.Sanitize(strings.TrimSuffix(p.String(), ".") + commandPrefix + p.Command)
		}
	}
	return ""
}

// reportedCause returns the result of findCause that is in the status of app, or "".
func reportedCause(app *v1alpha1.WebApp) string {
	ready := meta.FindStatusCondition(app.Status.Conditions, "Ready")
	if ready == nil || ready.ObservedGeneration != app.Generation || !strings.Contains(ready.Message, commandPrefix+"kubectl ") {
		return ""
	}
	return ready.Message
}

// podCheck is what is known about the pods of one WebApp.
type podCheck struct {
	due   time.Time // of the next list
	cause string    // see findCause
}

// requeueDelay returns the time until the check is due. One that is overdue has hit the rate limit, and backs off by an
// eighth of how late it is. That keeps a long backlog cheap, and lets a WebApp that has just begun to fail try more often.
func (c podCheck) requeueDelay() time.Duration {
	overdue := time.Since(c.due)
	if overdue < 0 {
		return -overdue
	}
	return wait.Jitter(minListInterval+overdue/8, 1)
}

// podChecks has a podCheck for each WebApp that waits for pods. It is safe for concurrent use.
type podChecks struct {
	limiter *rate.Limiter

	mu     sync.Mutex
	checks map[cache.ObjectName]podCheck
}

func newPodChecks() *podChecks {
	return &podChecks{limiter: rate.NewLimiter(rate.Every(minListInterval), 1), checks: map[cache.ObjectName]podCheck{}}
}

// newCheck returns the podCheck of a WebApp that has none. If its status has a cause already, as after a restart, it is
// scheduled like a repeat, so that WebApps without a known cause go first.
func (p *podChecks) newCheck(cause string) podCheck {
	if cause != "" {
		return podCheck{due: p.nextDue(), cause: cause}
	}
	return podCheck{due: time.Now().Add(firstCheckDelay)}
}

// nextDue returns when to repeat a check. The interval grows with the number of WebApps, so that repeats take at most
// half of the rate limit, and the rest is free for those that begin to fail.
func (p *podChecks) nextDue() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Now().Add(wait.Jitter(max(minCheckInterval, 2*minListInterval*time.Duration(len(p.checks))), 1))
}

func (p *podChecks) get(key cache.ObjectName) (podCheck, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	check, found := p.checks[key]
	return check, found
}

func (p *podChecks) set(key cache.ObjectName, check podCheck) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.checks[key] = check
}

func (p *podChecks) forget(key cache.ObjectName) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.checks, key)
}
