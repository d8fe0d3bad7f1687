package docs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	shellBlock = regexp.MustCompile("(?s)```(?:sh|bash|zsh|shell|console)\n(.*?)```")
	quoted     = regexp.MustCompile(`'[^']*'|"[^"]*"`)
	comment    = regexp.MustCompile(`(^|[\s;&|])#`)
	deletion   = regexp.MustCompile(`\b(kubectl (.* )?delete|helm (.* )?uninstall|make (.* )?undeploy)\b`)
	change     = regexp.MustCompile(`\bkubectl (.* )?(delete|patch|label|annotate|edit|scale|autoscale|set) `)
	// withoutGroup matches a command that names one of our kinds without its group.
	withoutGroup = regexp.MustCompile(`(?im)kubectl [^|&;\n]*[ ,"'](webapps?|wa|applicationroutes?|aroute)([ ,/"')]|$)`)
	inlineCode   = regexp.MustCompile("`kubectl [^`]*`")
)

// People paste commands into an interactive shell, which continues after a failure.
func TestCommandsAreSafeToPaste(t *testing.T) {
	var blocks int
	err := filepath.WalkDir("..", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && path != ".." && (entry.Name() == "bin" || strings.HasPrefix(entry.Name(), ".")):
			return fs.SkipDir
		case strings.HasSuffix(strings.TrimSuffix(path, ".tmpl"), ".md"):
			page := read(t, path)
			blocks += len(shellBlock.FindAllString(page, -1))
			if err := checkCommands(t, page); err != nil {
				t.Errorf("%s: %v", path, err)
			}
		}
		return nil
	})
	if err != nil || blocks == 0 {
		t.Fatalf("got %d blocks and the error %v, want some blocks", blocks, err)
	}
}

func TestUnsafeCommandsAreFound(t *testing.T) {
	for commands, want := range map[string]string{
		"make demo # until Ctrl-C":                           "comment",
		"# first\nmake demo":                                 "comment",
		"kubectl -n prod delete webapps --all":               "group",
		"kubectl annotate \\\n  WebApp/web a=b":              "group",
		`kubectl delete "webapp/$name"`:                      "group",
		"a=$(kubectl get webapps) && kubectl delete $a":      "group",
		"ls $(go list -mod=mod -m all)":                      "GOWORK=off",
		"cd overlay\nkubectl delete -k .":                    "must stop",
		"kubectl delete pods,aroute":                         "group",
		"kubectl get pods\nkubectl delete pod a":             "must stop",
		"helm uninstall a; kubectl get pods":                 "must stop",
		"kubectl get pods -o name | xargs -r kubectl delete": "must stop",
		"a=$(kubectl get pods | cut -f1) &&\nmake undeploy":  "must stop",
	} {
		if err := checkCommands(t, "```sh\n"+commands+"\n```"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got the error %v, want an error with %q", commands, err, want)
		}
	}
}

// checkCommands returns an error for each command in a Markdown page that breaks one of four rules:
//
//   - A block that changes anything names our kinds with their group. This also applies to a command in a sentence.
//   - A block has no comments.
//   - A command with -mod=mod also works in a Go workspace.
//   - A block that deletes anything stops at its first failure.
func checkCommands(t *testing.T, page string) error {
	page = strings.ReplaceAll(page, "\\\n", " ")
	var errs []error
	for _, code := range append(inlineCode.FindAllString(page, -1), shellBlock.FindAllString(page, -1)...) {
		// A command that only reads needs the group too, because its output can select what the next command changes.
		if command := withoutGroup.FindString(strings.Trim(code, "`")); command != "" && change.MatchString(code) {
			errs = append(errs, fmt.Errorf("add the group to the kind in %q, because another CRD can have the same name", command))
		}
	}
	for _, block := range shellBlock.FindAllStringSubmatch(page, -1) {
		commands := quoted.ReplaceAllString(block[1], "''")
		if comment.MatchString(commands) {
			errs = append(errs, fmt.Errorf("move the comment into the text, because zsh takes it for arguments:\n%s", block[1]))
		}
		for line := range strings.Lines(block[1]) {
			if strings.Contains(line, "-mod=mod") && !strings.Contains(line, "GOWORK=off") {
				errs = append(errs, fmt.Errorf("set GOWORK=off in %q, because a workspace refuses -mod=mod", line))
			}
		}
		if deletion.MatchString(commands) {
			errs = append(errs, checkStopsAtFirstFailure(t, block[1]))
		}
	}
	return errors.Join(errs...)
}

// stub stands in for kubectl, helm, make and cd. It records its call, and fails if that call has the number in FAILING_CALL.
const stub = `#!/bin/sh
echo >>calls
[ $(wc -l <calls) -ne "$FAILING_CALL" ]
`

// checkStopsAtFirstFailure runs a block once for each of its calls, and lets that call fail. The stubs print
// nothing, so the check does not reach a command that runs once for each result of another command.
func checkStopsAtFirstFailure(t *testing.T, block string) error {
	// The PATH has only this directory, so that a block cannot run a program that changes anything.
	dir := t.TempDir()
	err := os.WriteFile(dir+"/sleep", []byte("#!/bin/sh\n"), 0o700)
	for _, name := range []string{"kubectl", "helm", "make"} {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), []byte(stub), 0o700))
	}
	for _, name := range []string{"cut", "grep", "sed", "wc", "xargs"} {
		program, lookErr := exec.LookPath(name)
		err = errors.Join(err, lookErr, os.Symlink(program, filepath.Join(dir, name)))
	}
	if err != nil {
		t.Fatal(err)
	}
	for call := 1; ; call++ {
		shell := exec.Command("bash", "-c", ": >calls; cd() { make; }\n"+block)
		shell.Dir = dir
		shell.Env = []string{"PATH=" + dir, "TMPDIR=" + dir, fmt.Sprint("FAILING_CALL=", call)}
		output, err := shell.CombinedOutput()
		calls := strings.Count(read(t, dir+"/calls"), "\n")
		switch {
		case calls < call && err != nil:
			return fmt.Errorf("got %w and %q from this block, although no call has failed:\n%s", err, output, block)
		case calls < call:
			return nil
		case calls > call || err == nil:
			return fmt.Errorf("a block that deletes must stop and fail if its call %d fails: join its commands with &&, "+
				"and assign the output of kubectl to a variable before a pipe reads it:\n%s", call, block)
		}
	}
}
