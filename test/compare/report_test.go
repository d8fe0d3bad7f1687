package main

import "testing"

func TestTable(t *testing.T) {
	// The ratio of the median times is 1.33, but the median of the ratios within a round is 2.
	ourRounds := []sample{{elapsed: 2, writes: 0}, {elapsed: 4, writes: 0}, {elapsed: 6, writes: 0}}
	peerRounds := []sample{{elapsed: 1, writes: 0}, {elapsed: 8, writes: 0}, {elapsed: 3, writes: 0}}
	tests := []struct {
		name       string
		contenders map[string][]sample
		want       string
	}{
		{"ours and a peer", map[string][]sample{ours: ourRounds, "apply": peerRounds}, `
| create | steadwatch | apply | steadwatch / apply |
|---|--:|--:|--:|
| time (s) | 4 (2–6) | 3 (1–8) | 2.00 (0.50–2.00) |
| writes | 0 | 0 |  |
`},
		{"only a peer", map[string][]sample{"apply": peerRounds}, `
| create | apply |
|---|--:|
| time (s) | 3 (1–8) |
| writes | 0 |
`},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			got := "\n" + results{"create": test.contenders}.table("create", []string{elapsed, editLatency, writes})
			if got != test.want {
				t.Errorf("got:%s\nwant:%s", got, test.want)
			}
		})
	}
}
