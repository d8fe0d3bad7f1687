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
	"text/tabwriter"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/leaderelection"

	"github.com/steadwatch/steadwatch/pkg/controller"
)

//go:embed page.html
var page string

// Handler serves a page at /, and below /debug/, as text or with format=json:
//
//	GET  explain?kind=webapp&key=prod/payments   why an object does not converge
//	GET  queue                                   what runs, what waits, and why
//	POST run?kind=webapp&key=prod/payments       reconciles an object at once
//
// Everything else that http.DefaultServeMux has there is served too, such as net/http/pprof. Other web pages cannot ask
// for any of it. A nil leader stands for a process that always leads.
func Handler(config *rest.Config, leader *leaderelection.LeaderElector, controllers ...Controller) http.Handler {
	var all kinds
	for _, c := range controllers {
		all = append(all, newKind(config, leader, c))
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Security-Policy", "default-src 'self' 'unsafe-inline' data:; frame-ancestors 'none'")
		_, _ = io.WriteString(w, page)
	})
	mux.HandleFunc("GET /debug/pipeline", all.pipeline)
	mux.HandleFunc("GET /debug/explain", all.explain)
	mux.HandleFunc("GET /debug/queue", func(w http.ResponseWriter, r *http.Request) { answerWith(w, r, all.queues()) })
	mux.HandleFunc("POST /debug/run", all.run)
	mux.Handle("/debug/", http.DefaultServeMux)
	return guard(mux)
}

// guard keeps other web pages out. One may have had its own name resolved to this machine, so only localhost and IP
// addresses are answered to. It may link to our page, and that is all.
func guard(next http.Handler) http.Handler {
	next = http.NewCrossOriginProtection().Handler(next) // does not look at a GET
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

type kinds []*kind

// find returns the kind of ?kind=, of which the beginning or the singular will do, and the object of ?key=. If it returns
// no kind, it has told the client what is wrong.
func (all kinds) find(w http.ResponseWriter, r *http.Request) (*kind, cache.ObjectName) {
	key, err := cache.ParseObjectName(r.FormValue("key"))
	if err != nil || key.Name == "" && r.URL.Path != "/debug/pipeline" {
		http.Error(w, fmt.Sprintf("key=%s: want namespace/name", r.FormValue("key")), http.StatusBadRequest)
		return nil, key
	}
	var names []string
	for _, k := range all {
		if wanted := strings.ToLower(r.FormValue("kind")); strings.HasPrefix(k.name(), strings.TrimSuffix(wanted, "y")) {
			return k, key
		}
		names = append(names, k.name())
	}
	http.Error(w, fmt.Sprintf("kind=%s: want one of %v", r.FormValue("kind"), names), http.StatusBadRequest)
	return nil, key
}

func (all kinds) explain(w http.ResponseWriter, r *http.Request) {
	if k, key := all.find(w, r); k != nil {
		answerWith(w, r, k.explain(r.Context(), key))
	}
}

func (all kinds) run(w http.ResponseWriter, r *http.Request) {
	k, key := all.find(w, r)
	if k != nil && k.object(key) == nil {
		http.Error(w, fmt.Sprintf("key=%v: there is no such object", key), http.StatusNotFound)
	} else if k != nil {
		k.Queue.AddWithPriority(key, controller.High)
	}
}

// pipeline serves what the page shows. Of the objects that ?verdict= and ?find= leave, these are the worst 100.
func (all kinds) pipeline(w http.ResponseWriter, r *http.Request) {
	k, _ := all.find(w, r)
	if k == nil {
		return
	}
	now, s, recent := time.Now(), k.snapshot(), k.Queue.Recent()
	only, find := verdict(r.FormValue("verdict")), strings.ToLower(r.FormValue("find"))
	count, objects := map[verdict]int{}, []finding{}
	for _, o := range k.objects() {
		f := s.judge(cache.MetaObjectToName(o), o)
		count[f.Verdict]++
		if (only == "" || only == f.Verdict) && (find == "" || strings.Contains(strings.ToLower(f.Key+" "+f.Why), find)) {
			objects = append(objects, f)
		}
		if len(objects) == 500 { // much cheaper than to sort all of them
			objects = worst(objects)
		}
	}
	answerWith(w, r, map[string]any{
		"Now": now, "Standby": s.standby, "Watches": s.watches,
		"Queues": all.queues(), "Recent": recent[max(0, len(recent)-20):],
		"Verdicts": count, "Objects": worst(objects),
	})
}

func worst(all []finding) []finding {
	order := []verdict{broken, blocked, unknown, retrying, progressing, converged}
	slices.SortFunc(all, func(a, b finding) int {
		worse := slices.Index(order, a.Verdict) - slices.Index(order, b.Verdict)
		return cmp.Or(worse, a.Since.Compare(b.Since), cmp.Compare(a.Key, b.Key))
	})
	return all[:min(100, len(all))]
}

// answerWith answers with text, or with JSON if that is asked for or all that there is.
func answerWith(w http.ResponseWriter, r *http.Request, answer any) {
	text, ok := answer.(fmt.Stringer)
	if !ok || strings.Contains(cmp.Or(r.FormValue("format"), r.Header.Get("Accept")), "json") {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(answer)
		return
	}
	_, _ = io.WriteString(w, strings.ReplaceAll(text.String(), "\x1b", "^[")) // as kubectl does, to protect terminals
}

// queue is who runs and who waits. It names up to 20 objects in each place: a lane, Running or Waiting.
type queue struct {
	Kind    string
	Workers int
	Count   map[string]int
	Entries []controller.Entry
}

type queues []queue

func (all kinds) queues() (qs queues) {
	for _, k := range all {
		q := queue{Kind: k.name(), Workers: k.Queue.Options.Workers, Count: map[string]int{}}
		for _, e := range k.Queue.Entries() {
			place := string(e.State)
			if e.State == controller.Queued {
				place = e.Priority.String()
			}
			if q.Count[place]++; q.Count[place] <= 20 {
				q.Entries = append(q.Entries, e)
			}
		}
		qs = append(qs, q)
	}
	return qs
}

func (all queues) String() string {
	var text strings.Builder
	for _, q := range all {
		ready := q.Count["High"] + q.Count["Normal"] + q.Count["Low"]
		fmt.Fprintf(&text, "%s: %d running on %d workers, %d waiting for a worker, %d for a timer\n",
			q.Kind, q.Count["Processing"], q.Workers, ready, q.Count["Delayed"])
		table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
		for _, state := range []controller.State{controller.Processing, controller.Queued, controller.Delayed} {
			for _, e := range q.Entries {
				if why, _, _ := strings.Cut(e.Last.Reason, "\n"); e.State == state {
					fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\n", state, e.Priority, e.Key, e.Describe(), why)
				}
			}
		}
		_ = table.Flush() // text takes all
		text.WriteString("\n")
	}
	return text.String()
}
