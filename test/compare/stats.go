package main

import (
	"fmt"
	"slices"
)

// summary describes the values that one figure took in all rounds.
type summary struct{ median, min, max float64 }

// summarize returns the median and the range of values, which must not be empty.
func summarize(values []float64) summary {
	sorted, n := slices.Sorted(slices.Values(values)), len(values)
	return summary{median: (sorted[(n-1)/2] + sorted[n/2]) / 2, min: sorted[0], max: sorted[n-1]}
}

// ratios divides each numerator by the denominator of the same round. The contenders of one round
// run right after each other, so a slow period of the machine tends to affect both values. ratios
// returns nil if the numbers of rounds differ or if any denominator is zero.
func ratios(numerators, denominators []float64) []float64 {
	if len(numerators) != len(denominators) || slices.Contains(denominators, 0) {
		return nil
	}
	var quotients []float64
	for round, numerator := range numerators {
		quotients = append(quotients, numerator/denominators[round])
	}
	return quotients
}

// formatCell returns the median of values followed by their range, such as "5 (4–7)". It omits
// the range if both ends are the same after formatting, and returns "" if values is empty.
func formatCell(values []float64, format func(float64) string) string {
	if len(values) == 0 {
		return ""
	}
	s := summarize(values)
	if format(s.min) == format(s.max) {
		return format(s.median)
	}
	return fmt.Sprintf("%s (%s–%s)", format(s.median), format(s.min), format(s.max))
}

// formatFigure rounds to three significant digits, but keeps all digits before the decimal point.
func formatFigure(value float64) string {
	if value >= 100 {
		return fmt.Sprintf("%.0f", value)
	}
	return fmt.Sprintf("%.3g", value)
}

func formatRatio(value float64) string { return fmt.Sprintf("%.2f", value) }
