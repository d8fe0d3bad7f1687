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

// firstHardenedPart is the first part that runs byhand-hardened.
const firstHardenedPart = 7

// TestPage does what docs/tutorials/pipeline.md tells its reader to do, and expects what the page says will happen.
func TestPage(t *testing.T) {
	shared := controlplane.ForTest(t, controlPlaneConfig())
	page := read(t, "../../docs/tutorials/pipeline.md")

	t.Run("unbroken", func(t *testing.T) {
		t.Parallel()
		bin := t.TempDir()
		build(t, bin, plain, nil)
		build(t, bin, hardened, nil)
		got := runLab(t, &lab{control: controlplane.ForTest(t, controlPlaneConfig()), bin: bin, namespace: "unbroken"}, 0, "")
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
			l := &lab{control: shared, bin: t.TempDir(), namespace: name}
			program := plain
			only := 0
			if i+1 >= firstHardenedPart {
				// byhand-hardened watches all namespaces, so it needs a control plane of its own.
				l.control = controlplane.ForTest(t, controlPlaneConfig())
				program = hardened
				only = i + 1
			}
			build(t, l.bin, program, e.edits)
			got := runLab(t, l, only, e.output)
			if !strings.Contains(e.output, "FAILED") || !hasLines(got, e.output) {
				t.Errorf("got:\n%s\nwant a failure, with these lines in this order:\n%s", got, e.output)
			}
		})
	}
}

// exercise is an exercise of docs/tutorials/pipeline.md. Its edits must make the lab print the lines in output.
type exercise struct {
	edits  []edit
	output string
}

type edit struct{ before, after string }

func exercises(t *testing.T, page string) (all []exercise) {
	for _, section := range strings.Split(page, "\n### Exercise ")[1:] {
		diffs, outputs := blocks(section, "diff"), blocks(section, "text")
		if len(diffs) != 1 || len(outputs) != 1 {
			t.Fatalf("got %d blocks of diff and %d of text, want one of each in exercise %s",
				len(diffs), len(outputs), section)
		}
		e := exercise{output: normalize(outputs[0])}
		for hunk := range strings.SplitSeq(diffs[0], "@@\n") {
			e.edits = append(e.edits, edit{
				before: regexp.MustCompile(`(?m)^\+.*\n|^[- ]`).ReplaceAllString(hunk, ""),
				after:  regexp.MustCompile(`(?m)^-.*\n|^[+ ]`).ReplaceAllString(hunk, ""),
			})
		}
		all = append(all, e)
	}
	if got, want := len(all), len(new(lab).parts()); got != want {
		t.Fatalf("got %d exercises, want one for each of the %d parts", got, want)
	}
	return all
}

// runLab runs all parts of the lab, or only the given part, and returns the normalized output.
//
// On a busy machine, a pause does not mean that the controller is done. The lab therefore uses a
// short timeout only once it has printed the predicted output up to the point where it gives up.
func runLab(t *testing.T, l *lab, only int, predicted string) string {
	var out strings.Builder
	output := func() string { return normalize(strings.ReplaceAll(out.String(), l.namespace+"/", "lab/")) }
	beforeTimeout, _, timesOut := strings.Cut(predicted, "lab: byhand-plain has fallen silent")
	if only >= firstHardenedPart {
		beforeTimeout, _, timesOut = strings.Cut(predicted, "FAILED")
	}
	l.out, l.patience = &out, func() time.Duration {
		if timesOut && hasLines(output(), beforeTimeout) {
			return 4 * time.Second
		}
		return time.Minute
	}
	if err := l.run(t.Context(), only); err != nil {
		fmt.Fprintln(&out, "FAILED:", err)
	}
	return output()
}

// build compiles an example controller into dir, as if its main.go had the edits.
func build(t *testing.T, dir, program string, edits []edit) {
	source := read(t, "../"+program+"/main.go")
	for _, e := range edits {
		if got := strings.Count(source, e.before); got != 1 {
			t.Fatalf("got %d places in %s with these lines, want 1:\n%s", got, program, e.before)
		}
		source = strings.Replace(source, e.before, e.after, 1)
	}
	edited, overlayFile := filepath.Join(dir, "main.go"), filepath.Join(dir, "overlay.json")
	overlay, err := json.Marshal(map[string]any{"Replace": map[string]string{program + "/main.go": edited}})
	if err != nil {
		t.Fatal(err)
	}
	for file, content := range map[string][]byte{edited: []byte(source), overlayFile: overlay} {
		if err := os.WriteFile(file, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.CommandContext(t.Context(), "../../hack/goenv.sh", "go", "build", "-C", "..",
		"-overlay", overlayFile, "-buildvcs=false", "-ldflags=-s -w", "-o", dir, "./"+program)
	if output, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("build %s: %v\n%s", program, err, output)
	}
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
// appear between them. An ellipsis stands for any text.
func hasLines(output, excerpt string) bool {
	for line := range strings.Lines(excerpt) {
		if strings.Trim(line, " …\n") == "" {
			continue
		}
		for part := range strings.SplitSeq(line, "…") {
			var found bool
			if _, output, found = strings.Cut(output, part); !found {
				return false
			}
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
