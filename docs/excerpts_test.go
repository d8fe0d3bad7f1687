package docs

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Every block of Go in these pages must be quoted from the examples, which are compiled and tested.
// TestTutorial checks the blocks in first-operator.md.
func TestExcerptsMatchTheExamples(t *testing.T) {
	sources := read(t, "../examples/*.go") + read(t, "../examples/*/main.go") + read(t, "../examples/*/sweep_test.go") +
		read(t, "../examples/billing/*.go") + read(t, "../pkg/controller/reconcile/child/recipes_*_test.go") +
		read(t, "../pkg/controller/applicationroute/dependencies.go") + read(t, "../pkg/process/*/example_test.go") +
		read(t, "../test/e2e/migrate/registry_test.go")
	for _, page := range []string{
		"../README.md", "tutorials/pipeline.md", "tutorials/first-sweep.md",
		"guides/by-hand.md", "guides/caches.md", "guides/children.md", "guides/deploy-an-operator.md",
		"guides/embed.md", "guides/external-system.md", "guides/jobs.md", "guides/platforms.md", "guides/sweep.md",
	} {
		blocks := regexp.MustCompile("(?s)```go(\n.*?)```").FindAllStringSubmatch(read(t, page), -1)
		if len(blocks) == 0 {
			t.Errorf("%s: got no block of Go, want at least one", page)
		}
		for _, block := range blocks {
			if !strings.Contains(sources, block[1]) {
				t.Errorf("%s: no file in examples/ has these lines; copy them again:%s", page, block[1])
			}
		}
	}
}

// The lines that the diffs in migrate.md add or show as context must be quoted from the tested
// operators in test/e2e/migrate.
func TestDiffsMatchTheMigratedOperators(t *testing.T) {
	source := read(t, "../test/e2e/migrate/operators_test.go")
	diffs := regexp.MustCompile("(?s)```diff(\n.*?)```").FindAllStringSubmatch(read(t, "guides/migrate.md"), -1)
	if len(diffs) != 5 {
		t.Errorf("got %d diffs, want one for each of five kinds of operators", len(diffs))
	}
	for _, diff := range diffs {
		after := regexp.MustCompile(`(?m)^-.*\n|^[+ ]`).ReplaceAllString(diff[1], "")
		if !strings.Contains(source, after) {
			t.Errorf("no operator has these lines; copy them again:%s", after)
		}
	}
}

func TestSectionsOfGuidesQuoteTheirTests(t *testing.T) {
	const migrate = "../test/e2e/migrate/"
	pages := read(t, "guides/migrate*.md") + read(t, "guides/tune-the-queue.md") + read(t, "reference/controller.md")
	for heading, file := range map[string]string{
		"The fair queue under controller-runtime": migrate + "queue_test.go",
		"When one result comes from a whole list": migrate + "inuse_test.go",
		"Read your own writes":                    migrate + "writes_test.go",
		"Keep client-go's informer for one kind":  migrate + "exception_test.go",
		"Enqueue many keys for one event":         "../test/e2e/controller/handlers_test.go",
		"Replace the order":                       "../pkg/controller/example_test.go",
	} {
		source := read(t, file)
		_, section, _ := strings.Cut(pages, "## "+heading+"\n")
		section, _, _ = strings.Cut(section, "\n#")
		blocks := regexp.MustCompile("(?s)```go(\n.*?)```").FindAllStringSubmatch(section, -1)
		if len(blocks) == 0 {
			t.Errorf("got no block of Go under %q, want at least one", heading)
		}
		for _, block := range blocks {
			if !strings.Contains(source, block[1]) {
				t.Errorf("%s does not have these lines; copy them again:%s", file, block[1])
			}
		}
	}
}

func TestIndexLinksToEveryPage(t *testing.T) {
	pages, err := filepath.Glob("*/*.md")
	if err != nil || len(pages) == 0 {
		t.Fatalf("got the pages %q and the error %v, want at least one page", pages, err)
	}
	for _, page := range pages {
		if !strings.HasPrefix(page, "runbooks/") && !strings.Contains(read(t, "README.md"), "("+page) {
			t.Errorf("README.md does not link to %s: add the page to a reader's path", page)
		}
	}
}

// read returns the text of all matching files, without indentation.
func read(t *testing.T, pattern string) (text string) {
	files, err := filepath.Glob(pattern)
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		text += regexp.MustCompile(`\t|(?m:^(    )+)`).ReplaceAllString(string(content), "")
	}
	return text
}

// A guarantee counts only if a test asserts it.
func TestEachGuaranteeNamesAnExistingTest(t *testing.T) {
	tests := read(t, "../pkg/*/*_test.go") + read(t, "../pkg/process/*/*_test.go") + read(t, "../test/e2e/*/*_test.go") +
		read(t, "../pkg/controller/reconcile/*/*_test.go") + read(t, "../cmd/*/*_test.go")
	for page, heading := range map[string]string{
		"reference/informer.md":   "Guarantees",
		"reference/queue.md":      "Guarantees",
		"reference/canary.md":     "Guarantees",
		"reference/controller.md": "Guarantees",
		"../SECURITY.md":          "What a tenant cannot do",
	} {
		_, section, _ := strings.Cut(read(t, page), "\n## "+heading+"\n")
		section, _, _ = strings.Cut(section, "\n## ")
		rows := regexp.MustCompile(`(?m)^\| .*`).FindAllString(section, -1)
		if len(rows) < 2 {
			t.Fatalf("%s: got no table under the heading %q, want one", page, heading)
		}
		for _, row := range rows[1:] {
			names := regexp.MustCompile(`\bTest[A-Z]\w+`).FindAllString(row, -1)
			if len(names) == 0 || slices.ContainsFunc(names, func(name string) bool { return !strings.Contains(tests, "func "+name+"(") }) {
				t.Errorf("%s: want only existing tests, and at least one, in the row %s", page, row)
			}
		}
	}
}
