package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// row is one line of the report. Its value function formats the cell for the result of one queue.
type row struct {
	label string
	value func(*result) string
}

// report returns a table with a column for each queue.
func report(c *config, results comparison) string {
	const format = "%-44s %16s %18s %16s\n"
	var text strings.Builder
	section := func(title string, rows []row) {
		fmt.Fprintln(&text, title)
		for _, r := range rows {
			fmt.Fprintf(&text, format, "  "+r.label,
				r.value(results.clientGo), r.value(results.cappedClientGo), r.value(results.steadwatch))
		}
	}

	title := fmt.Sprintf("%s with --workers=%d", round(c.duration), c.settings.Workers)
	fmt.Fprintf(&text, format, title, "client-go", "client-go, capped", "Steadwatch")
	for index, g := range c.groups {
		section("--keys "+g.flag, groupRows(c, index))
	}
	if edits := len(results.steadwatch.edits); edits > 0 {
		section(fmt.Sprint("edits: ", edits), editRows())
	}
	return text.String()
}

func groupRows(c *config, index int) (rows []row) {
	g := c.groups[index]
	add := func(label string, value func(groupResult) string) {
		rows = append(rows, row{label, func(r *result) string { return value(r.groups[index]) }})
	}

	switch {
	case g.outage > 0:
		add("all converged, after the end of the outage", func(r groupResult) string { return describeConvergence(g, r) })
	case !g.failing:
		add("all converged after", func(r groupResult) string { return describeConvergence(g, r) })
	}
	if g.every > 0 {
		add("longest interval between two reconciles", func(r groupResult) string { return round(r.longestInterval) })
	}
	add("reconciles", func(r groupResult) string { return fmt.Sprint(sum(r.reconciles)) })
	if g.failing || g.outage > 0 {
		seconds := int(cmp.Or(g.outage, c.duration) / time.Second)
		add("calls per second while failing, mean", func(r groupResult) string {
			return fmt.Sprintf("%.1f", float64(sum(r.reconciles[:seconds]))/float64(seconds))
		})
		add("calls in the busiest second", func(r groupResult) string { return fmt.Sprint(slices.Max(r.reconciles)) })
	}
	add("workers held, mean", func(r groupResult) string { return fmt.Sprintf("%.2f", r.workerTime.Seconds()/c.duration.Seconds()) })
	return rows
}

func describeConvergence(g group, r groupResult) string {
	if left := g.count - len(r.converged); left > 0 {
		return fmt.Sprintf("%d did not", left)
	}
	return round(r.converged[g.count-1] - g.outage)
}

func editRows() (rows []row) {
	for _, p := range []struct {
		label   string
		percent int
	}{{"median", 50}, {"90th percentile", 90}, {"longest", 100}} {
		rows = append(rows, row{"latency, " + p.label, func(r *result) string {
			edit := r.editAt(p.percent)
			if !edit.done {
				return "over " + round(edit.latency)
			}
			return round(edit.latency)
		}})
	}
	return rows
}

// editAt returns the edit at a percentile of the latency.
func (r *result) editAt(percent int) editResult {
	sorted := slices.SortedFunc(slices.Values(r.edits), func(a, b editResult) int { return cmp.Compare(a.latency, b.latency) })
	return sorted[(len(sorted)-1)*percent/100]
}

func sum(numbers []int) (total int) {
	for _, n := range numbers {
		total += n
	}
	return total
}

// round formats a duration without the digits that do not matter.
func round(d time.Duration) string {
	switch {
	case d < time.Second:
		return d.Round(time.Millisecond).String()
	case d < 10*time.Second:
		return d.Round(100 * time.Millisecond).String()
	}
	return d.Round(time.Second).String()
}
