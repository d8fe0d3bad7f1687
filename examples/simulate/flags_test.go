package main

import (
	"errors"
	"flag"
	"io"
	"strings"
	"testing"
)

func TestInvalidFlagsGetOneErrorThatNamesThem(t *testing.T) {
	tests := []struct{ args, want string }{
		{"", "--keys: want at least one group"},
		{"--keys takes=1s", "--keys takes=1s: want count=N"},
		{"--keys count=0", `"count=0": want a number from 1 to`},
		{"--keys count=many", `"count=many": want a number from 1 to`},
		{"--keys count=600000 --keys count=600000", "--keys: want at most 1000000 keys"},
		{"--keys count=1,takes=5", `"takes=5": want a duration of at least 1ms, with a unit`},
		{"--keys count=1,takes=0s", `"takes=0s": want a duration of at least 1ms`},
		{"--keys count=1,slow", `"slow": want one of count, takes,`},
		{"--keys count=1, takes=1s", `"takes=1s" is not a flag: separate the fields of --keys with commas, without spaces`},
		{"--keys count=1,priority=urgent", "want low, normal or high"},
		{"--keys count=1,failing=false", `"failing" takes no value`},
		{"--keys count=1,failing,outage=1m", "failing and outage cannot be combined"},
		{"--keys count=1,failing,every=1m", `"every" applies only after a successful reconcile`},
		{"--keys count=1,retry-after=1m", "add failing or outage"},
		{"--keys count=1,outage=1h", "the outage does not end within --duration=30m0s"},
		{"--keys count=1,outage=10ms", "want an outage of at least 1s"},
		{"--keys count=1 --reconcile-timeout 1ns", "--reconcile-timeout=1ns: want at least 1ms"},
		{"--keys count=1 --duration 0", "--duration=0s: want 1s to 24h"},
		{"--keys count=1 --edit-interval -1s", "--edit-interval=-1s: want at least 100ms"},
		{"--keys count=1 --edit-takes 0", "--edit-takes=0s: want at least 1ms"},
		{"--keys count=1 --plot out.gif", "--plot=out.gif: want a name that ends in .png or .svg"},
		{"--keys count=1 --plot missing/out.png", "--plot=missing/out.png: want a directory that exists"},
		{"--keys count=1 --workers 0", "--workers: want more than 0"},
		{"--keys count=1 --workers 1000000", "--workers: want at most 10000"},
		{"--keys count=1 --workers four", `invalid value "four" for flag -workers`},
		{"--keys count=1 --queue-share-low 0", "--queue-share-low: want more than 0"},
		{"--keys count=1 --retry-base-delay 1m", "want at most --retry-max-delay"},
		{"--keys count=1 --shard blue", "flag provided but not defined: -shard; -h lists the flags"},
	}
	for _, test := range tests {
		t.Run(test.args, func(t *testing.T) {
			var out strings.Builder

			_, err := parseFlags(strings.Fields(test.args), &out)

			if err == nil || !strings.Contains(err.Error(), test.want) || strings.Contains(err.Error(), "\n") {
				t.Errorf("got the error %v, want one line with %q", err, test.want)
			}
			if out.Len() > 0 {
				t.Errorf("got the output %q, want none", out.String())
			}
		})
	}
}

func TestHelpListsTheFieldsAndTheSettings(t *testing.T) {
	var out strings.Builder

	_, err := parseFlags([]string{"-h"}, &out)

	if !errors.Is(err, flag.ErrHelp) {
		t.Errorf("got the error %v, want %v", err, flag.ErrHelp)
	}
	for _, want := range []string{"outage=DURATION", "-queue-share-low", "(default 30s)"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("got %q, want it to contain %q", out.String(), want)
		}
	}
}

func mustParse(t *testing.T, args string) *config {
	t.Helper()
	c, err := parseFlags(strings.Fields(args), io.Discard)
	if err != nil {
		t.Fatalf("%s: %v", args, err)
	}
	return c
}
