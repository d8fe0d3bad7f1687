package scaffold

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/steadwatch/steadwatch/hack/e2e"
	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/controlplane"
)

// TestTutorial creates a project and runs its tests. It then makes the changes of docs/embed.md,
// and runs the project's tests again, together with a test of those changes.
func TestTutorial(t *testing.T) {
	controlplane.Binary(t, "kube-controller-manager")
	dir := e2e.NewProject(t)
	makeTest(t, dir, "TestWebsiteWaitsForItsPods", "TestWebsiteSampleBecomesReady", "TestWebsiteCRDAcceptsOnlyWhatDecodes")

	_, section, _ := strings.Cut(e2e.ReadFile(t, "../../../docs/embed.md"), "\n## 3. Extend it\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, block := range regexp.MustCompile("(?s)```(diff|sh)\n(.*?)```").FindAllStringSubmatch(section, -1) {
		if language, code := block[1], block[2]; language == "diff" {
			applyDiff(t, dir, code)
		} else {
			e2e.Output(t, e2e.Shell(t, dir, code))
		}
	}
	e2e.Output(t, e2e.Shell(t, dir, e2e.CodeBlock(t, "docs/embed.md", "4. Test it", "sh")))
	writeFile(t, dir+"/extended_test.go", e2e.ReadFile(t, "testdata/extended_test.go"))
	makeTest(t, dir, "TestExtendedWebsite", "TestPreviewSampleBecomesReady")
}

// makeTest runs the project's "make test", and checks that the named tests were not skipped.
func makeTest(t *testing.T, dir string, tests ...string) {
	t.Helper()
	output := string(e2e.Output(t, e2e.Shell(t, dir, `make test ARGS="-v -vet=off"`)))
	for _, test := range tests {
		if err := e2e.Contains(output, "--- PASS: "+test); err != nil {
			t.Fatal(err)
		}
	}
}

// applyDiff applies a diff of the tutorial, in which each hunk starts with the line "@@ FILE @@".
func applyDiff(t *testing.T, dir, diff string) {
	t.Helper()
	for _, hunk := range regexp.MustCompile(`@@ (\S+) @@\n((?:[-+ ].*\n)+)`).FindAllStringSubmatch(diff, -1) {
		before := regexp.MustCompile(`(?m)^\+.*\n|^[- ]`).ReplaceAllString(hunk[2], "")
		after := regexp.MustCompile(`(?m)^-.*\n|^[+ ]`).ReplaceAllString(hunk[2], "")
		replaceInFile(t, filepath.Join(dir, hunk[1]), before, after)
	}
}

func replaceInFile(t *testing.T, file, before, after string) {
	t.Helper()
	content := e2e.ReadFile(t, file)
	if count := strings.Count(content, before); count != 1 {
		t.Fatalf("%s: got %d occurrences of this text, want 1:\n%s", file, count, before)
	}
	writeFile(t, file, strings.Replace(content, before, after, 1))
}

func writeFile(t *testing.T, file, content string) {
	t.Helper()
	if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}
