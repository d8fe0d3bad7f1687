package main

import (
	"fmt"
	"log"
	"maps"
	"math"
	"slices"
	"strings"
)

// The names of the figures, as the tables show them.
const (
	elapsed      = "time (s)"
	clientCPU    = "CPU (s)"
	serverCPU    = "API server CPU (s)"
	clientAllocs = "allocations (millions)"
	serverAllocs = "API server allocations (millions)"
	serverBytes  = "API server allocations (MB)"
	etcdObjects  = "objects read from etcd"
	seats        = "seats of all requests"
	seatLimit    = "seats of the priority level at the start"
	queued       = "times that a request found no seats"
	queueTime    = "time that all requests waited for seats (s)"
	rejected     = "requests that got a 429"
	addedAllocs  = "of these, added to plain Deployments"
	statusWrites = "status writes for each WebApp"
	peakRSS      = "peak RSS (MiB)"
	liveHeap     = "heap (MiB)"
	requests     = "requests"
	writes       = "writes"
	rolloutWait  = "wait before the first write (s)"
	editLatency  = "one edit (s)"
	cpuPerApp    = "CPU per WebApp (ms)"
	throughput   = "reconciles per second"

	received       = "received (MB)"
	relists        = "relists"
	metadataLists  = "metadata lists"
	trueLag        = "highest true lag (s)"
	reportedLag    = "highest reported lag (s)"
	staleTime      = "reported as stale (s)"
	unreportedTime = "a minute behind, and not reported (s)"
)

// sample holds the figures that were measured for one contender in one phase of one round.
type sample map[string]float64

// since subtracts an earlier reading from s. The peak RSS still covers the whole life of the
// process.
func (s sample) since(before sample) sample {
	for figure, value := range before {
		if figure != peakRSS {
			s[figure] = math.Round((s[figure]-value)*1e4) / 1e4
		}
	}
	return s
}

// results holds one sample for each round, by phase and contender.
type results map[string]map[string][]sample

func (r results) add(phase, contender string, measured sample) {
	log.Printf("%s, %s: %v", phase, contender, measured)
	if r[phase] == nil {
		r[phase] = map[string][]sample{}
	}
	r[phase][contender] = append(r[phase][contender], measured)
}

// values returns the value of a figure in each round, or nil if the figure was not measured.
func (r results) values(phase, contender, figure string) []float64 {
	var values []float64
	for _, s := range r[phase][contender] {
		if value, measured := s[figure]; measured {
			values = append(values, value)
		}
	}
	return values
}

// print writes a Markdown section with a table for each of the phases that was measured.
func (r results) print(title string, phases []string, figures ...string) {
	fmt.Printf("\n### %s\n", title)
	for _, phase := range phases {
		if r[phase] != nil {
			fmt.Print("\n", r.table(phase, figures))
		}
	}
}

// table returns a Markdown table with a row for each figure that was measured in the phase. The
// table has a column for each contender, followed by a column for our ratio to each peer.
func (r results) table(phase string, figures []string) string {
	peers := slices.DeleteFunc(slices.Sorted(maps.Keys(r[phase])), func(name string) bool { return name == ours })
	names := slices.Concat([]string{ours}, peers)
	if r[phase][ours] == nil {
		names, peers = peers, nil // There are no ratios if -contenders leaves us out.
	}

	headings := slices.Clone(names)
	for _, peer := range peers {
		headings = append(headings, ours+" / "+peer)
	}
	var table strings.Builder
	fmt.Fprintf(&table, "| %s | %s |\n|---|%s\n", phase, strings.Join(headings, " | "), strings.Repeat("--:|", len(headings)))
	for _, figure := range figures {
		var cells []string
		for _, name := range names {
			cells = append(cells, formatCell(r.values(phase, name, figure), formatFigure))
		}
		for _, peer := range peers {
			cells = append(cells, formatCell(ratios(r.values(phase, ours, figure), r.values(phase, peer, figure)), formatRatio))
		}
		if strings.Join(cells, "") != "" {
			fmt.Fprintf(&table, "| %s | %s |\n", figure, strings.Join(cells, " | "))
		}
	}
	return table.String()
}
