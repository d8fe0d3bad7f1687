// Package recovery measures how client-go's default queue and Steadwatch's recover from an outage. It is a test because
// testing/synctest, which runs half an hour in seconds, needs one. "make queue-plot" draws docs/queue.png with it.
package recovery

import (
	"bytes"
	"flag"
	"fmt"
	"image/color"
	"os"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
	"gonum.org/v1/plot/vg/vgimg"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"

	"github.com/steadwatch/steadwatch/pkg/controller"
)

var plotFile = flag.String("plot", "", "write the plot to this PNG file")

const (
	outage         = 15 * time.Minute // every reconcile fails for this long
	duration       = 25 * time.Minute
	sampleInterval = 5 * time.Second
	reconcileTime  = 5 * time.Millisecond
	workers        = 4
)

type queue = workqueue.TypedRateLimitingInterface[cache.ObjectName]

func clientGoQueue() queue {
	return workqueue.NewTypedRateLimitingQueue(workqueue.DefaultTypedControllerRateLimiter[cache.ObjectName]())
}

func steadwatchQueue() queue { return controller.NewQueue("", controller.Options{}) }

func TestRecovery(t *testing.T) {
	plots := make([][]*plot.Plot, 2)
	for _, objects := range []int{100, 5000} {
		var stock, ours result
		synctest.Test(t, func(*testing.T) {
			stock = simulate(clientGoQueue(), objects)
			ours = simulate(steadwatchQueue(), objects)
		})
		t.Logf("%d objects, client-go: %v", objects, stock)
		t.Logf("%d objects, Steadwatch: %v", objects, ours)
		if ours.converged != objects || ours.recovery > controller.DefaultMaxDelay+time.Second {
			t.Errorf("Steadwatch: %d objects %v, want %d within its maximum delay", ours.converged, ours, objects)
		}
		if stock.converged != objects || stock.recovery < 5*time.Minute {
			t.Errorf("client-go: %d objects %v, want %d after the minutes that docs/queue.md gives", stock.converged, stock, objects)
		}
		plots[0] = append(plots[0], panel(fmt.Sprint(objects, " objects: not converged"), stock.pending, ours.pending))
		plots[1] = append(plots[1], panel(fmt.Sprint(objects, " objects: reconciles per second"), stock.rate, ours.rate))
	}
	if *plotFile != "" {
		if err := save(plots, *plotFile); err != nil {
			t.Fatal(err)
		}
	}
}

type result struct {
	reconciles, converged int
	recovery              time.Duration // from the end of the outage to the last success
	pending, rate         plotter.XYs   // by minute
}

func (r result) String() string {
	return fmt.Sprintf("recovered after %s, %d reconciles", r.recovery.Round(time.Second), r.reconciles)
}

// simulate enqueues all objects at the start of the outage, and runs the usual worker loop.
func simulate(q queue, objects int) result {
	defer q.ShutDown()
	var mu sync.Mutex
	var r result
	start := time.Now()
	for i := range objects {
		q.Add(cache.ObjectName{Name: strconv.Itoa(i)})
	}
	for range workers {
		go func() {
			for key, shutdown := q.Get(); !shutdown; key, shutdown = q.Get() {
				time.Sleep(reconcileTime)
				if time.Since(start) < outage {
					q.AddRateLimited(key)
				} else {
					q.Forget(key)
				}
				mu.Lock()
				r.reconciles++
				if late := time.Since(start) - outage; late >= 0 {
					r.converged++
					r.recovery = late
				}
				mu.Unlock()
				q.Done(key)
			}
		}()
	}
	for sampled := 0; time.Since(start) < duration; {
		time.Sleep(sampleInterval)
		mu.Lock()
		minute := time.Since(start).Minutes()
		r.pending = append(r.pending, plotter.XY{X: minute, Y: float64(objects - r.converged)})
		r.rate = append(r.rate, plotter.XY{X: minute, Y: float64(r.reconciles-sampled) / sampleInterval.Seconds()})
		sampled = r.reconciles
		mu.Unlock()
	}
	return r
}

func panel(title string, stock, ours plotter.XYs) *plot.Plot {
	plot.DefaultFont.Variant = "Sans"
	p := plot.New()
	p.Title.Text = title
	p.X.Label.Text = "minutes"
	p.Legend.Top = true

	stockLine := &plotter.Line{XYs: stock, LineStyle: draw.LineStyle{Width: 2.5, Color: color.RGBA{230, 140, 0, 255}}}
	ourLine := &plotter.Line{XYs: ours, LineStyle: draw.LineStyle{Width: 1.5, Color: color.RGBA{0, 100, 180, 255}}}
	_, _, _, highest := plotter.XYRange(slices.Concat(stock, ours))
	top := 1.4 * highest // leaves room for the legend
	shade := &plotter.Line{XYs: plotter.XYs{{Y: top}, {X: outage.Minutes(), Y: top}}, FillColor: color.Gray{Y: 232}}
	p.Add(shade, stockLine, ourLine)
	p.Legend.Add("outage", shade)
	p.Legend.Add("client-go", stockLine)
	p.Legend.Add("Steadwatch", ourLine)
	return p
}

func save(plots [][]*plot.Plot, path string) error {
	image := vgimg.NewWith(vgimg.UseWH(10*vg.Inch, 6.5*vg.Inch), vgimg.UseDPI(130))
	tiles := draw.Tiles{Rows: 2, Cols: 2, PadX: 20, PadY: 15, PadTop: 10, PadBottom: 10, PadLeft: 10, PadRight: 10}
	for row, canvases := range plot.Align(plots, tiles, draw.New(image)) {
		for column, canvas := range canvases {
			plots[row][column].Draw(canvas)
		}
	}
	var png bytes.Buffer
	if _, err := (vgimg.PngCanvas{Canvas: image}).WriteTo(&png); err != nil {
		return err
	}
	return os.WriteFile(path, png.Bytes(), 0o644)
}
