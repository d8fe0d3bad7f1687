package main

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/plotutil"
	"gonum.org/v1/plot/vg/draw"

	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
)

// compareGrowth measures each contender once at each size, and plots the results.
func compareGrowth() {
	bySize := map[int]results{}
	for size := range strings.SplitSeq(*sizes, ",") {
		n := must(strconv.Atoi(size))
		bySize[n] = runJob(n, 1, "steadwatch,update", func(o *operator, all results) {
			o.verify(n, 0)
			if o.name == ours {
				all.add("relist", ours, sample{peakRSS: o.relistPeakRSS(n)})
			}
		})
		bySize[n].print(size+" WebApps, one round", []string{"create", "restart", "relist"},
			elapsed, cpuPerApp, clientAllocs, serverAllocs, peakRSS)
	}

	canvas := must(draw.NewFormattedCanvas(720, 460, strings.TrimPrefix(filepath.Ext(*plotFile), ".")))
	for y, phase := range []string{"create", "restart"} {
		for x, figure := range []string{cpuPerApp, peakRSS} {
			plotGrowth(bySize, phase, figure).Draw(draw.Tiles{Rows: 2, Cols: 2}.At(draw.New(canvas), x, y))
		}
	}
	file := must(os.Create(*plotFile))
	must(canvas.WriteTo(file))
	check(file.Close())
}

// relistPeakRSS returns the operator's peak RSS when all its informers relist at once. It starts
// the operator behind a proxy, which then fails every watch with 410 Gone. The informers relist
// again after each backoff.
func (o *operator) relistPeakRSS(n int) float64 {
	proxy, kubeconfig := must(faultproxy.Start(o.Config())), filepath.Join(o.Dir(), "proxy-kubeconfig")
	defer proxy.Close()
	defer func() { o.process.stop() }() // while the proxy is up
	check(o.WriteKubeconfig(kubeconfig, proxy.Config()))
	before := o.scrapeServer()
	o.measureStart("proxied", n, "--kubeconfig="+kubeconfig)
	synced := o.scrapeServer()
	listsAtStart := increase(before, synced, serverLists)
	proxy.Add(faultproxy.Rule{URL: "watch=true", Status: 410})
	allHaveRelisted := func() bool { return increase(synced, o.scrapeServer(), serverLists) >= listsAtStart }
	return o.settle(o.process, allHaveRelisted)[peakRSS]
}

// plotGrowth plots one figure of one phase over the number of WebApps, with a line for each contender.
func plotGrowth(bySize map[int]results, phase, figure string) *plot.Plot {
	labels := map[string]string{
		ours:     "Steadwatch",
		"update": "controller-runtime",
		"apply":  "controller-runtime, apply",
	}
	var lines []any
	counts := slices.Sorted(maps.Keys(bySize))
	for _, name := range slices.Sorted(maps.Keys(bySize[counts[0]][phase])) {
		var points plotter.XYs
		for _, n := range counts {
			points = append(points, plotter.XY{
				X: float64(n),
				Y: summarize(bySize[n].values(phase, name, figure)).median,
			})
		}
		lines = append(lines, labels[name], points)
	}
	p := plot.New()
	check(plotutil.AddLinePoints(p, lines...))
	p.Title.Text, p.X.Label.Text = phase+": "+figure, "WebApps"
	p.X.Min, p.X.Max, p.Y.Min, p.Y.Max = 0, 1.1*p.X.Max, 0, 1.1*p.Y.Max
	p.Legend.Left = true // on the right, a viewer's wider font would run into the samples
	return p
}
