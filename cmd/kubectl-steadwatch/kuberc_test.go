package main

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// test/e2e/explain checks the effect of these files and flags on the real kubectl.

func TestKubectlGetsTheKubercWithoutItsDefaults(t *testing.T) {
	const (
		policy   = "credentialPluginPolicy: Allowlist\ncredentialPluginAllowlist: [{command: login}]\n"
		defaults = "defaults: [{command: get}]\n"
		kept     = `{"credentialPluginAllowlist":[{"command":"login"}],"credentialPluginPolicy":"Allowlist"}` + "\n---\n"
		empty    = `{"apiVersion":"kubectl.config.k8s.io/v1beta1","kind":"Preference"}` + "\n---\n"
		// The script records the file of --kuberc, if it has that flag.
		kubectl = `[ "$1" != options ] || { [ "$KUBECTL_KUBERC" = false ] || echo --kuberc; exit 0; }
			[ "$2" != --kuberc ] || cat "$3" >seen; echo "ran $1" >&2; exit 1`
	)
	for name, test := range map[string]struct{ file, content, variable, flag, want, wantOutput string }{
		"the usual file":    {file: ".kube/kuberc", content: policy + defaults, want: kept + empty},
		"the variable":      {file: "rc", content: policy + defaults, variable: "KUBERC=rc", want: kept},
		"the flag":          {file: "rc", content: policy + defaults, variable: "KUBERC=other", flag: "rc", want: kept},
		"v1alpha1":          {file: "rc", content: policy + "overrides: []", flag: "rc", want: kept},
		"several documents": {file: "rc", content: "{\n---\n" + policy + defaults, flag: "rc", want: "{\n\n---\n" + kept},
		"no file":           {file: "rc"},
		"a missing file":    {file: "rc", flag: "absent", wantOutput: "read the kuberc file: open absent"},
		"off":               {file: ".kube/kuberc", content: defaults, variable: "KUBERC=off"},
		"no such flag":      {file: ".kube/kuberc", content: defaults, variable: "KUBECTL_KUBERC=false"},
	} {
		t.Run(name, func(t *testing.T) {
			command := pluginCommand(t, kubectl, "queue")
			if test.flag != "" {
				command.Args = append(command.Args, "--kuberc", test.flag)
			}
			temporary := t.TempDir()
			command.Env = append(command.Env, "HOME="+command.Dir, "TMPDIR="+temporary, "KUBERC=", "KUBECTL_KUBERC=", test.variable)
			if err := os.Mkdir(filepath.Join(command.Dir, ".kube"), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(filepath.Join(command.Dir, test.file), []byte(test.content), 0o600); err != nil {
				t.Fatal(err)
			}

			out, _ := command.CombinedOutput() // the script fails on purpose

			if want := cmp.Or(test.wantOutput, "ran get"); !strings.Contains(string(out), want) {
				t.Errorf("got the output %q, want %q", out, want)
			}
			got, _ := os.ReadFile(filepath.Join(command.Dir, "seen")) // the file is missing without the flag
			if string(got) != test.want {
				t.Errorf("kubectl got the kuberc file %q, want %q", got, test.want)
			}
			if left, err := os.ReadDir(temporary); err != nil || len(left) > 0 {
				t.Errorf("got the temporary files %v and the error %v, want none", left, err)
			}
		})
	}
}

func TestGlobalFlagsReachKubectl(t *testing.T) {
	const (
		flags = "--as-user-extra a=1 --as-user-extra=a=2 -v 6 -s https://127.0.0.1:1 --disable-compression=false --insecure-skip-tls-verify"
		want  = "get --as-user-extra=a=1 --as-user-extra=a=2 --v=6 --server=https://127.0.0.1:1 --disable-compression=false " +
			"--insecure-skip-tls-verify=true "
	)
	command := pluginCommand(t, `echo "$*" >&2; exit 1`, strings.Fields(flags+" queue")...)

	if out, _ := command.CombinedOutput(); !strings.Contains(string(out), want) {
		t.Errorf("got the output %q, want %q", out, want)
	}
}
