package scaffold

import (
	"testing"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// TestMigrationRecipe adds the recipe of children.md, as it is printed, to the tutorial's project, and tests that operator.
func TestMigrationRecipe(t *testing.T) {
	const page, heading = "docs/guides/children.md", "Run a migration before each rollout"
	controlplane.Binary(t, "kube-controller-manager")
	dir := e2e.NewProject(t)
	follow(t, dir, "tutorials/first-operator.md", "## 3. Add a field")
	applyDiff(t, dir, e2e.CodeBlock(t, page, heading, "diff"))
	writeFile(t, dir+"/pkg/controller/website/migration.go", e2e.CodeBlock(t, page, heading, "go"))
	copyTests(t, dir, "migration_test.go", "wait_test.go")

	output := e2e.Output(t, e2e.Shell(t, dir, `make test ARGS="-v -vet=off -run TestMigrations"`))

	if err := e2e.Contains(string(output), "--- PASS: TestMigrations"); err != nil {
		t.Error(err)
	}
}
