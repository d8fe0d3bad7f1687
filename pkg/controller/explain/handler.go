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
	"time"

	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/utils/lru"

	"github.com/steadwatch/steadwatch/pkg/controller"
)

//go:embed page.html
var page string

// Handler serves a page at /, and below /debug/, as text or with format=json:
//
//	GET  explain?kind=webapp&key=prod/payments   why an object does not converge
//	GET  queue?namespace=prod                    queued and failed keys, and who has used the workers; namespace is optional
//	GET  pipeline?kind=webapp                    all that the page shows, only as JSON
//	POST run?kind=webapp&key=prod/payments       enqueues an object with high priority
//
// The key of a cluster-scoped object is its name. Other paths below /debug/ go to http.DefaultServeMux, for
// net/http/pprof. Cross-site requests are rejected. leader is nil for a process without leader election.
//
// The handler is safe for concurrent use. Handler panics if no client can be built from config.
func Handler(config *rest.Config, leader *leaderelection.LeaderElector, controllers ...Controller) http.Handler {
	kube, dynamicClient := kubernetes.NewForConfigOrDie(config), dynamic.NewForConfigOrDie(config)
	var all views
	for _, c := range controllers {
		all = append(all, &controllerView{Controller: c, leader: leader, kube: kube, dynamic: dynamicClient,
			live: lru.New(1000)})
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Security-Policy", "default-src 'self' 'unsafe-inline' data:; frame-ancestors 'none'")
		_, _ = io.WriteString(w, page)
	})
	mux.HandleFunc("GET /debug/pipeline", all.pipeline)
	mux.HandleFunc("GET /debug/explain", all.explain)
	mux.HandleFunc("GET /debug/queue", func(w http.ResponseWriter, r *http.Request) {
		respond(w, r, all.queues(r.FormValue("namespace")))
	})
	mux.HandleFunc("POST /debug/run", all.run)
	mux.Handle("/debug/", http.DefaultServeMux)
	return guard(mux)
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

// find returns the controller of ?kind=, which is its name, its resource, or the singular or a prefix of that, and the
// key of ?key=. The default is the first controller. If it returns nil, it has responded with an error.
func (all views) find(w http.ResponseWriter, r *http.Request) (*controllerView, cache.ObjectName) {
	key, err := cache.ParseObjectName(r.FormValue("key"))
	if err != nil || key.Name == "" && r.URL.Path != "/debug/pipeline" {
		http.Error(w, fmt.Sprintf("key=%q: want namespace/name or name", r.FormValue("key")), http.StatusBadRequest)
		return nil, key
	}
	var best *controllerView
	var names []string
	kind := r.FormValue("kind")
	prefix := strings.TrimSuffix(strings.ToLower(kind), "y") // proxy, proxies
	for _, v := range all {
		if kind == "" || kind == v.Queue.Name || kind == v.name() {
			return v, key
		}
		closer := best == nil || len(v.Resource.Resource) < len(best.Resource.Resource) // pod, podtemplate
		if strings.HasPrefix(v.name(), prefix) && closer {
			best = v
		}
		names = append(names, v.name())
	}
	if best == nil {
		http.Error(w, fmt.Sprintf("kind=%q: want one of %v", kind, names), http.StatusBadRequest)
	}
	return best, key
}

func (all views) explain(w http.ResponseWriter, r *http.Request) {
	if v, key := all.find(w, r); v != nil {
		respond(w, r, v.explain(r.Context(), key))
	}
}

func (all views) run(w http.ResponseWriter, r *http.Request) {
	v, key := all.find(w, r)
	if v != nil && v.object(key) == nil {
		http.Error(w, fmt.Sprintf("key=%q: there is no such object", key), http.StatusNotFound)
	} else if v != nil {
		v.Queue.AddWithPriority(key, controller.High)
	}
}

// pipeline serves what the page shows, with the worst 100 of the objects that match ?verdict= and ?find=.
func (all views) pipeline(w http.ResponseWriter, r *http.Request) {
	v, _ := all.find(w, r)
	if v == nil {
		return
	}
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
		"Kind": v.name(), "Now": now, "Standby": s.standby, "Watches": s.watches,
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
