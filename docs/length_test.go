package docs

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestManualIsShortEnoughToRead(t *testing.T) {
	const limit = 45_000
	if words := countWords(t, "*.md") + countWords(t, "*/*.md"); words > limit {
		t.Errorf("got %d words in docs, want at most %d: say each fact once, and link to doc comments", words, limit)
	}
}

// The path consists of the pages in the numbered list of one section of README.md.
func TestPathToANewOperatorIsShort(t *testing.T) {
	const heading, limit = "You write a new operator", 9_000
	_, section, _ := strings.Cut(read(t, "README.md"), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	list := regexp.MustCompile(`(?s)\n1\. .*?\n\n`).FindString(section)

	var words int
	for _, link := range regexp.MustCompile(`\]\(([^)#]+)`).FindAllStringSubmatch(list, -1) {
		words += countWords(t, link[1])
	}

	if words == 0 || words > limit {
		t.Errorf("got %d words in the pages that README.md lists under %q, want between 1 and %d", words, heading, limit)
	}
}

// countWords counts the words of all matching files, as wc -w does. It does not use read, which
// joins the words on both sides of a tab.
func countWords(t *testing.T, pattern string) (words int) {
	t.Helper()
	files, err := filepath.Glob(pattern)
	if err != nil || len(files) == 0 {
		t.Fatalf("got the files %q and the error %v for %s, want at least one file", files, err, pattern)
	}
	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		words += len(strings.Fields(string(content)))
	}
	return words
}
