package docs

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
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

// This test passes before and after step 1 of "Publish" in CONTRIBUTING.md, and fails if only half of that step is done.
func TestReleaseWorkflowRefusesThePlaceholderDomain(t *testing.T) {
	t.Parallel()
	var workflow struct {
		Jobs map[string]struct{ Steps []struct{ Run string } }
	}
	if err := yaml.Unmarshal([]byte(e2e.ReadFile(t, "../../../.github/workflows/release.yaml")), &workflow); err != nil {
		t.Fatal(err)
	}
	check := workflow.Jobs["release"].Steps[1].Run // it follows the checkout, so that nothing is pushed before it
	if !strings.Contains(check, "CONTRIBUTING.md") {
		t.Fatalf("the second step of the job release runs %q, want the check of CONTRIBUTING.md", check)
	}
	isRefused := func(page string) bool {
		dir := t.TempDir()
		if err := os.WriteFile(dir+"/CONTRIBUTING.md", []byte(page), 0o600); err != nil {
			t.Fatal(err)
		}
		return e2e.Shell(t, dir, check).Run() != nil
	}

	const placeholderGroup = "platform.tejo" + ".dev" // in two parts, so that hack/rename.sh does not replace it
	page, group := e2e.ReadFile(t, "../../../CONTRIBUTING.md"), v1alpha1.SchemeGroupVersion.Group
	if got, want := isRefused(page), group == placeholderGroup; got != want {
		t.Errorf("with the API group %s, a tag is refused: got %t, want %t; finish step 1 of Publish", group, got, want)
	}
	if warning := regexp.MustCompile(`\*\*The domain .*?\*\*`); isRefused(warning.ReplaceAllString(page, "")) {
		t.Error("got a refusal after the warning was deleted, want none")
	}
}
