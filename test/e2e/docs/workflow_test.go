package docs

import (
	"strings"
	"testing"

	"github.com/steadwatch/steadwatch/test/e2e"
)

func TestNightlyWorkflowRunsTheInstallationOfTheDocs(t *testing.T) {
	t.Parallel()
	withoutLayout := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	workflow := e2e.ReadFile(t, "../../../.github/workflows/nightly.yaml")
	for page, heading := range map[string]string{"README.md": "Install the controllers", "docs/guides/install.md": "Try it"} {
		if commands := e2e.CodeBlock(t, page, heading, "sh"); !strings.Contains(withoutLayout(workflow), withoutLayout(commands)) {
			t.Errorf("nightly.yaml does not have these commands of %s; copy them again:\n%s", page, commands)
		}
	}
}
