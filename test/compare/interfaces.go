package main

import (
	"fmt"
	"log"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// growthFactor is the ratio between the two sizes at which each interface is measured.
const growthFactor = 10

// interfaceGroup measures the rows that share one kind of input.
type interfaceGroup struct {
	name      string // for the flag -rows
	unit      string // what the size counts
	usualSize int
	// measure is called with the usual size, and then with the larger size. It calls record once for
	// each row in each round.
	measure func(o *operator, size int, record recorder)
}

// recorder records the cost of one call to an interface.
type recorder func(row string, cost sample)

// interfaceGroups lists the groups in the order in which they run. The WebApps come first, because
// their controller watches all namespaces.
var interfaceGroups = []interfaceGroup{
	{"webapps", "WebApps", 300, (*operator).measureEndpoints},
	{"namespaces", "namespaces", 10, (*operator).measureNamespaces},
	{"routes", "routes", 50, (*operator).measureRoutes},
	{"children", "children", 10, callLibrary("children")},
	{"crd", "schema objects", 20, callLibrary("crd")},
	{"adapter", "ConfigMaps", 500, callLibrary("adapter")},
	{"errors", "joined errors", 500, callLibrary("errors")},
	{"polls", "polled objects", 1000, (*operator).measurePolls},
	{"jobs", "owners of a Job", 50, (*operator).measureJobs},
}

// compareInterfaces measures each interface that users call at its usual size and at ten times
// that size, and prints how its cost grows.
func compareInterfaces() {
	groups := selectGroups(*interfaceRows)
	o := &operator{cluster: startCluster(), name: ours, metricsAddress: freeAddress(), debugAddress: freeAddress()}
	defer o.Stop()
	defer func() { o.process.stop() }()
	o.installGatewayAPI()

	figures := []string{callTime, callCPU, callBytes, peakRSS, callCount}
	table := fmt.Sprintf("| interface | size | %s |\n|---|---|%s\n", strings.Join(figures, " | "), strings.Repeat("--:|", len(figures)))
	for _, group := range groups {
		all := results{}
		var rows []string
		usual, large := fmt.Sprint(group.usualSize), fmt.Sprint(growthFactor*group.usualSize)
		for _, size := range []int{group.usualSize, growthFactor * group.usualSize} {
			group.measure(o, size, func(row string, cost sample) {
				if all[row] == nil {
					rows = append(rows, row)
				}
				all.add(row, fmt.Sprint(size), cost)
			})
			o.process.stop()
		}
		for _, row := range rows {
			table += fmt.Sprintf("| %s | %s → %s %s |", row, usual, large, group.unit)
			for _, figure := range figures {
				table += " " + formatGrowth(all.values(row, usual, figure), all.values(row, large, figure)) + " |"
			}
			table += "\n"
		}
	}
	fmt.Printf("\n### Interfaces, with the seed %d\n\nEach cell shows the median at both sizes, and the growth.\n\n%s", *inputSeed, table)
}

// selectGroups returns the groups in a comma-separated list, or all groups if the list is empty.
func selectGroups(list string) []interfaceGroup {
	if list == "" {
		return interfaceGroups
	}
	names := strings.Split(list, ",")
	for _, name := range names {
		if !slices.ContainsFunc(interfaceGroups, func(g interfaceGroup) bool { return g.name == name }) {
			log.Fatalf("-rows: unknown group %q: want %s", name, interfaceGroupNames())
		}
	}
	return slices.DeleteFunc(slices.Clone(interfaceGroups), func(g interfaceGroup) bool { return !slices.Contains(names, g.name) })
}

func interfaceGroupNames() string {
	var names []string
	for _, g := range interfaceGroups {
		names = append(names, g.name)
	}
	return "any of " + strings.Join(names, ",")
}

// formatGrowth returns the medians at both sizes and their ratio, such as "2 → 21 (×10.5)". It
// returns "" if the figure was not measured.
func formatGrowth(usual, large []float64) string {
	if len(usual) == 0 || len(large) == 0 {
		return ""
	}
	from, to := summarize(usual).median, summarize(large).median
	if from == 0 {
		return "0 → " + formatFigure(to)
	}
	return fmt.Sprintf("%s → %s (×%.1f)", formatFigure(from), formatFigure(to), to/from)
}

// randomFor returns the source of the n-th element of an input. It depends only on n and on the
// flag -input-seed, so the elements can be created in parallel.
func randomFor(n int) *rand.Rand { return rand.New(rand.NewPCG(*inputSeed, uint64(n))) }

func (c *cluster) installGatewayAPI() {
	module := strings.TrimSpace(string(must(exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "sigs.k8s.io/gateway-api").Output())))
	for _, name := range []string{"httproutes", "listenersets", "gateways", "gatewayclasses"} {
		check(c.ApplyFile(ctx, filepath.Join(module, "config/crd/standard", "gateway.networking.k8s.io_"+name+".yaml")))
	}
}
