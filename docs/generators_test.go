package docs

import (
	"regexp"
	"strings"
	"testing"
)

// The template for new controllers cannot use hack/tools, because "go get" omits that directory.
// The template therefore pins the generators itself. It must pin the same versions, or it would
// generate different code.
func TestTemplatePinsTheSameGenerators(t *testing.T) {
	pins := regexp.MustCompile(`go install (\S+)/cmd/\S+@(\S+)`).FindAllStringSubmatch(read(t, "examples/update-codegen.sh"), -1)
	if len(pins) != 2 {
		t.Errorf("got %d modules with a version, want code-generator and controller-tools", len(pins))
	}
	for _, pin := range pins {
		if !strings.Contains(read(t, "../hack/tools/go.mod"), pin[1]+" "+pin[2]+" ") {
			t.Errorf("got %s %s in update-codegen.sh, want the version in hack/tools/go.mod", pin[1], pin[2])
		}
	}
}
