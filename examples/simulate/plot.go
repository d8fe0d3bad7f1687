package main

import (
	"bytes"
	"fmt"
	"image/color"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
)

// maxPoints is the approximate maximum number of points in a line.
const maxPoints = 360

// savePlot writes the plot to c.plotFile. The plot is a column of panels, each with one line for
// each queue.
func savePlot(c *config, results comparison) error {
	plot.DefaultFont.Variant = "Sans" // plot.New reads its font only from this variable
	panels := [][]*plot.Plot{
		{panel(c, "keys that have not converged", results, notConverged)},
		{panel(c, "reconciles per second", results, reconcileRate)},
	}
	if len(results.steadwatch.edits) > 0 {
		panels = append(panels, []*plot.Plot{panel(c, "latency of an edit, in seconds", results, editLatency)})
	}

	width, height := 9*vg.Inch, vg.Length(len(panels))*2.4*vg.Inch
	format := strings.TrimPrefix(filepath.Ext(c.plotFile), ".")
	canvas, err := draw.NewFormattedCanvas(width, height, format)
	if err != nil {
		return err
	}
	tiles := draw.Tiles{Rows: len(panels), Cols: 1, PadY: 12, PadTop: 10, PadBottom: 10, PadLeft: 10, PadRight: 10}
	for n, tile := range plot.Align(panels, tiles, draw.New(canvas)) {
		panels[n][0].Draw(tile[0])
	}
	var image bytes.Buffer
	if _, err := canvas.WriteTo(&image); err != nil {
		return err
	}
	return os.WriteFile(c.plotFile, image.Bytes(), 0o644)
}

func panel(c *config, title string, results comparison, points func(*config, *result) plotter.XYs) *plot.Plot {
	peer := points(c, results.clientGo)
	capped := points(c, results.cappedClientGo)
	ours := points(c, results.steadwatch)
	p := plot.New()
	p.Title.Text = title
	p.X.Label.Text = "minutes"
	p.Legend.Top = true
	_, _, _, highest := plotter.XYRange(slices.Concat(peer, capped, ours))
	top := 1.1 * highest

	var outage time.Duration
	for _, g := range c.groups {
		outage = max(outage, g.outage)
	}
	if outage > 0 {
		shade := &plotter.Line{XYs: plotter.XYs{{Y: top}, {X: outage.Minutes(), Y: top}}, FillColor: color.Gray{Y: 232}}
		p.Add(shade)
		p.Legend.Add("outage", shade)
	}

	peerLine := &plotter.Line{XYs: peer, LineStyle: draw.LineStyle{Width: 2.5, Color: color.RGBA{230, 140, 0, 255}}}
	cappedLine := &plotter.Line{XYs: capped, LineStyle: draw.LineStyle{Width: 4, Color: color.RGBA{150, 210, 170, 255}}}
	ourLine := &plotter.Line{XYs: ours, LineStyle: draw.LineStyle{Width: 1.5, Color: color.RGBA{0, 100, 180, 255}}}
	p.Add(cappedLine, peerLine, ourLine)
	p.Legend.Add("client-go", peerLine)
	p.Legend.Add("client-go, capped", cappedLine)
	p.Legend.Add("Steadwatch", ourLine)
	p.X.Min, p.X.Max = 0, 1.25*c.duration.Minutes() // leaves room for the legend
	p.Y.Min, p.Y.Max = 0, top
	p.X.Tick.Marker = roundTicks(c.duration.Minutes())
	p.Y.Tick.Marker = roundTicks(top)
	return p
}

// roundTicks returns at most seven ticks from 0 to highest. The distance between two ticks is 1, 2
// or 5 times a power of ten.
func roundTicks(highest float64) (ticks plot.ConstantTicks) {
	if highest <= 0 {
		return nil
	}
	power := math.Pow10(int(math.Floor(math.Log10(highest / 6))))
	distance := 10 * power
	for _, factor := range []float64{5, 2, 1} {
		if factor*power >= highest/6 {
			distance = factor * power
		}
	}
	for n := 0.0; n*distance <= highest; n++ {
		ticks = append(ticks, plot.Tick{Value: n * distance, Label: fmt.Sprintf("%.6g", n*distance)})
	}
	return ticks
}

// step is the time between two points of a line.
func step(c *config) time.Duration {
	return max((c.duration / maxPoints).Truncate(time.Second), time.Second)
}

// notConverged returns how many keys have not succeeded yet, over time. It leaves out the groups
// that never stop failing.
func notConverged(c *config, r *result) (points plotter.XYs) {
	for at := time.Duration(0); at <= c.duration; at += step(c) {
		left := 0
		for index, g := range c.groups {
			if !g.failing {
				converged, _ := slices.BinarySearch(r.groups[index].converged, at)
				left += g.count - converged
			}
		}
		points = append(points, plotter.XY{X: at.Minutes(), Y: float64(left)})
	}
	return points
}

func reconcileRate(c *config, r *result) (points plotter.XYs) {
	for end := step(c); end <= c.duration; end += step(c) {
		reconciles := 0
		for _, g := range r.groups {
			reconciles += sum(g.reconciles[(end-step(c))/time.Second : end/time.Second])
		}
		points = append(points, plotter.XY{X: end.Minutes(), Y: float64(reconciles) / step(c).Seconds()})
	}
	return points
}

func editLatency(_ *config, r *result) (points plotter.XYs) {
	for _, edit := range r.edits {
		points = append(points, plotter.XY{X: edit.at.Minutes(), Y: edit.latency.Seconds()})
	}
	return points
}
