package main

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
)

const (
	pageFile   = "../../docs/tutorials/pipeline.md"
	sourceFile = "../byhand-plain/main.go"
)

// TestPage does what docs/tutorials/pipeline.md tells its reader to do, and expects what the page says will happen.
func TestPage(t *testing.T) {
	control := controlplane.ForTest(t, controlPlaneConfig())
	page, source := read(t, pageFile), read(t, sourceFile)

	t.Run("unbroken", func(t *testing.T) {
		t.Parallel()
		got := runLab(t, control, "unbroken", source, "")
		if strings.Contains(got, "FAILED") {
			t.Fatalf("got a failure, want none:\n%s", got)
		}
		if want := normalize(blocks(page, "text")[0]); !strings.Contains(got, want) {
			t.Errorf("got:\n%s\nwant it to contain the page's output:\n%s", got, want)
		}
	})

	for i, e := range exercises(t, page) {
		name := fmt.Sprint("exercise-", i+1)
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if got := strings.Count(source, e.before); got != 1 {
				t.Fatalf("got %d places in %s with these lines, want 1:\n%s", got, sourceFile, e.before)
			}
			got := runLab(t, control, name, strings.Replace(source, e.before, e.after, 1), e.output)
			if !strings.Contains(e.output, "FAILED") || !hasLines(got, e.output) {
				t.Errorf("got:\n%s\nwant a failure, with these lines in this order:\n%s", got, e.output)
			}
		})
	}
}

// exercise is an exercise of docs/tutorials/pipeline.md. Replacing before with after in byhand-plain's source must
// make the lab print the lines in output.
type exercise struct{ before, after, output string }

func exercises(t *testing.T, page string) (all []exercise) {
	for _, section := range strings.Split(page, "\n### Exercise ")[1:] {
		diffs, outputs := blocks(section, "diff"), blocks(section, "text")
		if len(diffs) != 1 || len(outputs) != 1 {
			t.Fatalf("got %d blocks of diff and %d of text, want one of each in exercise %s", len(diffs), len(outputs), section)
		}
		all = append(all, exercise{
			before: regexp.MustCompile(`(?m)^\+.*\n|^[- ]`).ReplaceAllString(diffs[0], ""),
			after:  regexp.MustCompile(`(?m)^-.*\n|^[+ ]`).ReplaceAllString(diffs[0], ""),
			output: normalize(outputs[0]),
		})
	}
	if got, want := len(all), len(new(lab).parts()); got != want {
		t.Fatalf("got %d exercises, want one for each of the %d parts", got, want)
	}
	return all
}

// runLab runs the lab on a byhand-plain that is built from source, and returns the normalized output.
//
// On a busy machine, a pause in byhand-plain's output does not mean that byhand-plain is done. The lab
// therefore uses a short timeout only at the point where the predicted output says that byhand-plain
// falls silent.
func runLab(t *testing.T, control *controlplane.ControlPlane, namespace, source, predicted string) string {
	var out strings.Builder
	output := func() string { return normalize(strings.ReplaceAll(out.String(), namespace+"/", "lab/")) }
	beforeSilence, _, fallsSilent := strings.Cut(predicted, "lab: byhand-plain has fallen silent")
	l := &lab{control: control, program: build(t, source), namespace: namespace, out: &out}
	l.patience = func() time.Duration {
		if fallsSilent && hasLines(output(), beforeSilence) {
			return time.Second
		}
		return time.Minute
	}
	if err := l.run(t.Context()); err != nil {
		fmt.Fprintln(&out, "FAILED:", err)
	}
	return output()
}

// build compiles byhand-plain as if its main.go had this content, and returns the path of the program.
func build(t *testing.T, source string) string {
	dir := t.TempDir()
	edited, overlayFile, program := filepath.Join(dir, "main.go"), filepath.Join(dir, "overlay.json"), filepath.Join(dir, "byhand-plain")
	overlay, err := json.Marshal(map[string]any{"Replace": map[string]string{"byhand-plain/main.go": edited}})
	if err != nil {
		t.Fatal(err)
	}
	for file, content := range map[string][]byte{edited: []byte(source), overlayFile: overlay} {
		if err := os.WriteFile(file, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.CommandContext(t.Context(), "../../hack/goenv.sh", "go", "build", "-C", "..",
		"-overlay", overlayFile, "-buildvcs=false", "-ldflags=-s -w", "-o", program, "./byhand-plain")
	if output, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("build byhand-plain: %v\n%s", err, output)
	}
	return program
}

// blocks returns the content of the fenced code blocks in one language.
func blocks(markdown, language string) (contents []string) {
	for _, match := range regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllStringSubmatch(markdown, -1) {
		contents = append(contents, match[1])
	}
	return contents
}

// normalize removes the numbers that differ from run to run.
func normalize(output string) string {
	return regexp.MustCompile(`resourceVersion \d+`).ReplaceAllString(output, "resourceVersion N")
}

// hasLines reports whether output contains the lines of excerpt in the same order. Other lines can
// appear between them. Lines of excerpt that are empty or only an ellipsis are ignored.
func hasLines(output, excerpt string) bool {
	for line := range strings.Lines(excerpt) {
		if strings.Trim(line, " …\n") == "" {
			continue
		}
		var found bool
		if _, output, found = strings.Cut(output, line); !found {
			return false
		}
	}
	return true
}

func read(t *testing.T, file string) string {
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}
