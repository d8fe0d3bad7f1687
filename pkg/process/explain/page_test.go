package explain

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
)

func TestSearchPrefersWhatIsNamedExactly(t *testing.T) {
	s := &objectList{overview: overview{Kind: "webapps.platform.tejo.dev"}}
	for n := range 120 {
		s.diagnoses = append(s.diagnoses, diagnosis{Key: fmt.Sprint("shop/api-", n+1), Verdict: blocked})
	}
	s.diagnoses = append(s.diagnoses, diagnosis{Key: "workshop/api", Verdict: paused}, diagnosis{Key: "shop/api", Verdict: converged})
	s.searchTexts = func() (texts []string) {
		for _, d := range s.diagnoses {
			texts = append(texts, d.Key)
		}
		return texts
	}
	for f, want := range map[filter]string{
		{text: " Shop/API "}:                    "best shop/api, 122 from [shop/api shop/api-1], 0 hidden",
		{text: "webapp/shop/api"}:               "best shop/api, 122 from [shop/api shop/api-1], 0 hidden",
		{text: "api"}:                           "best workshop/api, 122 from [workshop/api shop/api-1], 0 hidden",
		{text: "webapp/api-2"}:                  "best shop/api-2, 11 from [shop/api-2 shop/api-20], 0 hidden",
		{text: "ap"}:                            "best shop/api-1, 122 from [shop/api-1 shop/api-2], 0 hidden",
		{text: "api", verdict: converged}:       "best shop/api, 1 from [shop/api], 121 hidden",
		{text: "shop/api", verdict: blocked}:    "best shop/api, 120 from [shop/api-1 shop/api-2], 2 hidden",
		{text: "work", verdict: blocked}:        "best , 0 from [], 1 hidden",
		{text: "shop/api", offset: 100}:         "best shop/api, 122 from [shop/api-100 shop/api-101], 0 hidden",
		{text: "nothing", verdict: progressing}: "best , 0 from [], 0 hidden",
	} {
		p := s.pipeline(f)
		var first []string
		for _, d := range p.Objects[:min(2, len(p.Objects))] {
			first = append(first, d.Key)
		}
		if got := fmt.Sprintf("best %s, %d from %v, %d hidden", p.Best, p.Matches, first, p.Hidden); got != want {
			t.Errorf("%+v: got %q, want %q", f, got, want)
		}
	}
}

func TestOnlyTheLeaderAcceptsARun(t *testing.T) {
	for holder, want := range map[string]string{
		"self_1":      "200, 1 queued: ",
		"other-pod_1": "409, 0 queued: this process is a standby, and the leader is other-pod. Ask the leader.",
		"":            "409, 0 queued: there is no leader. Check the log of each replica.",
	} {
		synctest.Test(t, func(t *testing.T) {
			f := start(t, setup{cached: []any{webApp("web", ready)}, leader: startElector(t, holder)})

			response := serve(f.handler, http.MethodPost, "/debug/run?key=prod/web")

			got := fmt.Sprintf("%d, %d queued: %s", response.Code, f.queue.Len(), strings.TrimSpace(response.Body.String()))
			if got != want {
				t.Errorf("with the leader %q, got %q, want %q", holder, got, want)
			}
		})
	}
}

func TestAWholeNameNeverSelectsASimilarObject(t *testing.T) {
	for _, test := range []struct {
		key, text, wantBest string
		wantNaming          naming
	}{
		{"shop/api-1", "shop/api", "", namesNothing},
		{"workshop/api", "shop/api", "", namesNothing},
		{"shop/api-1", "webapp/api", "", namesNothing},
		{"shop/api-1", "webapp/shop/api", "", namesNothing},
		{"shop/api-1", "mail/inbox", "", namesNothing},
		{"acme-test", "acme", "", namesNothing},
		{"acme-test", "acme-test", "acme-test", ""},
		{"acme-test", "quota", "acme-test", namesAPart},
		{"shop/api-1", "api", "shop/api-1", namesAPart},
		{"shop/api-1", "shop/", "shop/api-1", ""},
		{"shop/api-1", "quota shop/small", "shop/api-1", namesAPart},
		{"shop/api-1", "", "shop/api-1", ""},
	} {
		s := &objectList{overview: overview{Kind: "webapps.platform.tejo.dev"}, diagnoses: []diagnosis{{Key: test.key}}}
		s.searchTexts = func() []string { return []string{test.key + " exceeds the quota shop/small"} }

		if p := s.pipeline(filter{text: test.text}); p.Best != test.wantBest || p.Naming != test.wantNaming {
			t.Errorf("%q beside %s: got %q and %q, want %q and %q", test.text, test.key, p.Best, p.Naming, test.wantBest, test.wantNaming)
		}
	}
}
