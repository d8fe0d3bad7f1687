package main

import (
	"strings"
	"testing"
)

// kubectl 1.34 has the flag --kuberc, but ignores a path in KUBERC. Later versions report a missing file themselves.
func TestMissingFileInKUBERCIsLeftToKubectl(t *testing.T) {
	command := pluginCommand(t, `[ "$1" != options ] || { echo --kuberc; exit 0; }; echo "ran $1" >&2; exit 1`, "queue")
	command.Env = append(command.Env, "HOME="+command.Dir, "KUBERC=absent")

	out, _ := command.CombinedOutput() // the script fails on purpose

	if want := "ran get"; !strings.Contains(string(out), want) {
		t.Errorf("got the output %q, want %q", out, want)
	}
}
