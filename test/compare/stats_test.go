package main

import (
	"slices"
	"testing"
)

func TestRatios(t *testing.T) {
	tests := []struct {
		name                           string
		numerators, denominators, want []float64
	}{
		{
			name:         "each round is divided separately",
			numerators:   []float64{6, 1, 4},
			denominators: []float64{2, 4, 8},
			want:         []float64{3, 0.25, 0.5},
		},
		{
			name:         "a numerator is zero",
			numerators:   []float64{0, 2},
			denominators: []float64{4, 4},
			want:         []float64{0, 0.5},
		},
		{name: "a denominator is zero", numerators: []float64{1, 2}, denominators: []float64{4, 0}, want: nil},
		{name: "only one contender was measured", numerators: []float64{1, 2}, want: nil},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if got := ratios(test.numerators, test.denominators); !slices.Equal(got, test.want) {
				t.Errorf("got %v, want %v", got, test.want)
			}
		})
	}
}

func TestFormatCell(t *testing.T) {
	tests := []struct {
		name   string
		values []float64
		want   string
	}{
		{"no round", nil, ""},
		{"one round", []float64{0.012345}, "0.0123"},
		{"an odd number of rounds", []float64{9, 1, 2}, "2 (1–9)"},
		{"an even number of rounds", []float64{9, 1, 3, 2}, "2.5 (1–9)"},
		{"the rounds differ only in digits that are not shown", []float64{12.31, 12.34}, "12.3"},
		{"large values have no exponent", []float64{14164.4, 99.94, 8096}, "8096 (99.9–14164)"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			before := slices.Clone(test.values)
			if got := formatCell(test.values, formatFigure); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
			if !slices.Equal(test.values, before) {
				t.Errorf("the rounds were reordered: got %v, want %v", test.values, before)
			}
		})
	}
}
