package explain

import (
	"cmp"
	_ "embed"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/utils/lru"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

//go:embed page.html
var page string

// Handler explains the objects of the controllers that are added to it. It is safe for concurrent use.
type Handler struct {
	mux     http.Handler
	leader  *leaderelection.LeaderElector
	monitor *informer.Monitor
	kube    kubernetes.Interface
	dynamic dynamic.Interface

	mu    sync.Mutex
	views views
}

// NewHandler returns a Handler that serves a page at /, and below /debug/, as text or with format=json:
//
//	GET  explain?kind=webapp&key=prod/payments   why an object does not converge
//	GET  queue?namespace=prod                    queued and failed keys, and who has used the workers; namespace is optional
//	GET  pipeline?kind=webapp                    all that the page shows, only as JSON
//	POST run?kind=webapp&key=prod/payments       enqueues an object with high priority
//
// kind is a resource or the name of a controller. The key of a cluster-scoped object is its name. Other paths below /debug/ go
// to http.DefaultServeMux, for net/http/pprof. Cross-site requests are rejected.
//
// leader is nil for a process without leader election. With a monitor, which may be nil, the Handler also shows the caches of
// other clusters, and any that is stale. NewHandler fails if no client can be built from config.
func NewHandler(config *rest.Config, leader *leaderelection.LeaderElector, monitor *informer.Monitor) (*Handler, error) {
	kube, kubeErr := kubernetes.NewForConfig(config)
	dynamicClient, dynamicErr := dynamic.NewForConfig(config)
	if err := cmp.Or(kubeErr, dynamicErr); err != nil {
		return nil, err
	}
	h := &Handler{leader: leader, monitor: cmp.Or(monitor, &informer.Monitor{}), kube: kube, dynamic: dynamicClient}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Security-Policy", "default-src 'self' 'unsafe-inline' data:; frame-ancestors 'none'")
		_, _ = io.WriteString(w, page)
	})
	mux.HandleFunc("GET /debug/pipeline", func(w http.ResponseWriter, r *http.Request) { h.list().pipeline(w, r) })
	mux.HandleFunc("GET /debug/explain", func(w http.ResponseWriter, r *http.Request) { h.list().explain(w, r) })
	mux.HandleFunc("GET /debug/queue", func(w http.ResponseWriter, r *http.Request) {
		respond(w, r, h.list().queues(r.FormValue("namespace")))
	})
	mux.HandleFunc("POST /debug/run", func(w http.ResponseWriter, r *http.Request) { h.list().run(w, r) })
	mux.Handle("/debug/", http.DefaultServeMux)
	h.mux = guard(mux)
	return h, nil
}

func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) { h.mux.ServeHTTP(w, r) }

// Add shows a controller until remove is called.
func (h *Handler) Add(c Controller) (remove func()) {
	v := &controllerView{Controller: c, handler: h, live: lru.New(1000)}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.views = append(h.views, v)
	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.views = slices.DeleteFunc(h.views, func(other *controllerView) bool { return other == v })
	}
}

func (h *Handler) list() views {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.views)
}

// guard rejects requests from other web pages, except for a link to the page. Against DNS rebinding, it accepts only
// localhost and IP addresses as the host.
func guard(next http.Handler) http.Handler {
	next = http.NewCrossOriginProtection().Handler(next) // allows every GET
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host, site := (&url.URL{Host: r.Host}).Hostname(), r.Header.Get("Sec-Fetch-Site")
		switch {
		case host != "localhost" && net.ParseIP(host) == nil:
			http.Error(w, fmt.Sprintf("ask for localhost or an IP address, not for %q", host), http.StatusForbidden)
		case r.URL.Path != "/" && (site == "cross-site" || site == "same-site"):
			http.Error(w, "cross-site requests are not allowed", http.StatusForbidden)
		default:
			next.ServeHTTP(w, r)
		}
	})
}

type views []*controllerView

// find returns the controllers of ?kind=, and the key of ?key=. If it returns none, it has responded with an error.
func (all views) find(w http.ResponseWriter, r *http.Request) (views, cache.ObjectName) {
	key, err := cache.ParseObjectName(r.FormValue("key"))
	if err != nil || key.Name == "" && r.URL.Path != "/debug/pipeline" {
		http.Error(w, fmt.Sprintf("key=%q: want namespace/name or name", r.FormValue("key")), http.StatusBadRequest)
		return nil, key
	}
	found := all.ofKind(r.FormValue("kind"))
	if len(found) == 0 {
		var names []string
		for _, v := range all {
			names = append(names, v.name())
		}
		http.Error(w, fmt.Sprintf("kind=%q: want one of %v", r.FormValue("kind"), names), http.StatusBadRequest)
	}
	return found, key
}

// ofKind returns the controller of that name, or the first one for "". Otherwise it returns those of the resource that kind is,
// or is the singular or a prefix of.
func (all views) ofKind(kind string) views {
	if n := slices.IndexFunc(all, func(v *controllerView) bool { return kind == "" || kind == v.Queue.Name }); n >= 0 {
		return all[n : n+1]
	}
	var best *controllerView
	prefix := strings.TrimSuffix(strings.ToLower(kind), "y") // proxy, proxies
	for _, v := range all {
		if v.name() == kind {
			best = v
			break
		}
		closer := best == nil || len(v.Resource.Resource) < len(best.Resource.Resource) // pod, podtemplate
		if strings.HasPrefix(v.name(), prefix) && closer {
			best = v
		}
	}
	return slices.DeleteFunc(slices.Clone(all), func(v *controllerView) bool { return best == nil || v.name() != best.name() })
}

// withObject returns those that cache the object, or else the first that watches its namespace, or else the first.
func (all views) withObject(key cache.ObjectName) views {
	if found := slices.DeleteFunc(slices.Clone(all), func(v *controllerView) bool { return v.object(key) == nil }); len(found) > 0 {
		return found
	}
	if n := slices.IndexFunc(all, func(v *controllerView) bool { return v.primary(key.Namespace) != nil }); n >= 0 {
		return all[n : n+1]
	}
	return all[:1]
}

// explain responds with the worst diagnosis, if several controllers reconcile the object.
func (all views) explain(w http.ResponseWriter, r *http.Request) {
	found, key := all.find(w, r)
	if len(found) == 0 {
		return
	}
	found = found.withObject(key)
	var diagnoses []diagnosis
	for _, v := range found {
		d := v.explain(r.Context(), key)
		if len(found) > 1 {
			d.Steps = slices.Insert(d.Steps, 0, step{"✓", "controller", fmt.Sprintf("%s, one of %d", v.Queue.Name, len(found))})
		}
		diagnoses = append(diagnoses, d)
	}
	respond(w, r, worst(diagnoses)[0])
}

func (all views) run(w http.ResponseWriter, r *http.Request) {
	found, key := all.find(w, r)
	if len(found) == 0 {
		return
	}
	for _, v := range found.withObject(key) {
		if v.object(key) == nil {
			http.Error(w, fmt.Sprintf("key=%q: there is no such object", key), http.StatusNotFound)
			return
		}
		v.Queue.AddWithPriority(key, controller.High)
	}
}

// pipeline serves what the page shows, with the worst 100 of the objects that match ?verdict= and ?find=.
func (all views) pipeline(w http.ResponseWriter, r *http.Request) {
	found, _ := all.find(w, r)
	if len(found) == 0 {
		return
	}
	v := found[0]
	now, s, recent := time.Now(), v.snapshot(), v.Queue.Recent()
	only, find := verdict(r.FormValue("verdict")), strings.ToLower(r.FormValue("find"))
	count, objects := map[verdict]int{}, []diagnosis{}
	for _, o := range v.objects() {
		key := cache.MetaObjectToName(o)
		remembered, _ := v.live.Get(objectVersion{key, o.GetResourceVersion()})
		live, _ := remembered.(diagnosis)
		d := s.diagnose(key, o, live)
		count[d.Verdict]++
		if (only == "" || only == d.Verdict) && (find == "" || strings.Contains(strings.ToLower(d.Key+" "+d.Why), find)) {
			objects = append(objects, d)
		}
		if len(objects) == 500 { // much cheaper than sorting all of them
			objects = worst(objects)
		}
	}
	objects = worst(objects)
	for i, d := range objects {
		objects[i] = d.sanitized()
	}
	respond(w, r, map[string]any{
		"Kind": v.name(), "Name": v.Queue.Name, "Now": now, "Standby": s.standby, "Watches": s.watches, "Others": s.others,
		"Queues": all.queues(""), "Recent": recent[max(0, len(recent)-20):],
		"Verdicts": count, "Objects": objects,
	})
}

func worst(all []diagnosis) []diagnosis {
	order := []verdict{broken, blocked, unknown, retrying, progressing, converged}
	slices.SortFunc(all, func(a, b diagnosis) int {
		worse := slices.Index(order, a.Verdict) - slices.Index(order, b.Verdict)
		return cmp.Or(worse, a.Since.Compare(b.Since), cmp.Compare(a.Key, b.Key))
	})
	return all[:min(100, len(all))]
}

// respond writes text, or JSON if that is requested or the body has no text form.
func respond(w http.ResponseWriter, r *http.Request, body any) {
	text, ok := body.(fmt.Stringer)
	if !ok || strings.Contains(cmp.Or(r.FormValue("format"), r.Header.Get("Accept")), "json") {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(body)
		return
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	_, _ = io.WriteString(w, text.String())
}
