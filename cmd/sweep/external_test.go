//go:build long

package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
)

func TestExternalRecipesOfTheGuide(t *testing.T) {
	const fake, server = "## Test an external system", "### A real server"
	for name, test := range map[string]struct {
		heading, needs, moreSteps, run string
		want                           []string
	}{
		"a creation is repeated if its response is lost": {
			fake, "external", "", "lost-after-.*external|failed-(create|delete)-external",
			[]string{"external.databases/a: is duplicated: 2 exist, expected 1 (db-1, db-2)", "Passed: 1"},
		},
		"nothing is ever deleted": {
			fake, "external", "\n- {delete: " + configMap + "}", "external", []string{"external.databases/a (leftover): has leaked"},
		},
		"a restart sets a password that the Secret lacks": {
			server, "valkey", "", "restart",
			[]string{"external.users/a .canLogIn: got false, expected true", "update external.users/a, by TCP ACL"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			needFullControlPlane(t)
			if _, err := exec.LookPath("valkey-server"); err != nil && test.needs == "valkey" {
				t.Skip("needs valkey-server")
			}
			cmd, stderr := command(t, recipeAfter(t, test.heading)+recipeSteps+test.moreSteps+"\ntimeout: 6s")
			cmd.Args = []string{cmd.Args[0], "-run", test.run, "scenario.yaml"}
			cmd.Env = append(cmd.Env, "PATH="+filepath.Dir(controlplane.Binary(t, "kubectl"))+":"+os.Getenv("PATH"))
			writeProject(t, cmd.Dir, test.needs)
			script := fmt.Sprintf("#!/bin/sh\nRUN_FAKE=true exec %q \"$@\"\n", os.Args[0])
			if err := os.WriteFile(filepath.Join(cmd.Dir, "bin", "fake"), []byte(script), 0o700); err != nil {
				t.Fatal(err)
			}

			report, err := cmd.Output()

			for _, want := range test.want {
				if cmd.ProcessState.ExitCode() != 1 || !strings.Contains(string(report), want) {
					t.Errorf("got %v, want the exit code 1 and %q:\n%s%s", err, want, stderr, report)
				}
			}
		})
	}
}
