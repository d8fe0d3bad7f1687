package sweep

import (
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"regexp"
	"slices"
	"testing"
)

func TestFilesUseOnlyEarlierFiles(t *testing.T) {
	doc, err := os.ReadFile("doc.go")
	if err != nil {
		t.Fatal(err)
	}
	order := regexp.MustCompile(`\w+\.go`).FindAllString(string(doc), -1)
	dir, err := build.ImportDir(".", 0)
	if err != nil {
		t.Fatal(err)
	}
	positions := token.NewFileSet()
	var files []*ast.File
	for _, name := range dir.GoFiles {
		file, err := parser.ParseFile(positions, name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
		if name != "doc.go" && !slices.Contains(order, name) {
			t.Errorf("doc.go does not list %s", name)
		}
	}

	// Only the names of this package matter, so errors about unresolved imports are ignored.
	config, info := types.Config{Error: func(error) {}}, types.Info{Uses: map[*ast.Ident]types.Object{}}
	_, _ = config.Check("sweep", positions, files, &info)
	for use, object := range info.Uses {
		from, to := positions.Position(use.Pos()), positions.Position(object.Pos())
		if slices.Index(order, to.Filename) > slices.Index(order, from.Filename) {
			t.Errorf("%s uses %s from %s, which doc.go lists later", from, use.Name, to.Filename)
		}
	}
}
