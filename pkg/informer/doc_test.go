package informer

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// listedFile matches a line in the list of files of a package comment.
var listedFile = regexp.MustCompile(`(?m)^\t(\w+\.go) `)

// Each file must use only names from the files that the package comment lists before it, so that
// the files can be read in that order.
func TestFilesUseEachOtherInTheDocumentedOrder(t *testing.T) {
	for _, dir := range []string{".", "shared", "adapter", "../controller", "../controller/manager", "../controller/reconcile/child"} {
		positions, files := token.NewFileSet(), map[string]*ast.File{}
		paths, _ := filepath.Glob(filepath.Join(dir, "*.go")) // the pattern is valid
		var all []*ast.File
		for _, path := range slices.DeleteFunc(paths, func(path string) bool { return strings.HasSuffix(path, "_test.go") }) {
			file, err := parser.ParseFile(positions, path, nil, parser.ParseComments)
			if err != nil {
				t.Fatal(err)
			}
			files[filepath.Base(path)], all = file, append(all, file)
		}
		order := []string{"doc.go"}
		for _, match := range listedFile.FindAllStringSubmatch(files["doc.go"].Doc.Text(), -1) {
			order = append(order, match[1])
		}
		for name := range files {
			if !slices.Contains(order, name) {
				t.Errorf("%s/doc.go: got no line for %s, want one", dir, name)
			}
		}

		// Without an importer, names from other packages cause errors. Names from this package are
		// still resolved.
		info := &types.Info{Uses: map[*ast.Ident]types.Object{}}
		_, _ = (&types.Config{Error: func(error) {}}).Check(dir, positions, all, info)
		rank := func(p token.Pos) int { return slices.Index(order, filepath.Base(positions.Position(p).Filename)) }
		for use, declared := range info.Uses {
			if declared.Pos().IsValid() && rank(declared.Pos()) > rank(use.Pos()) {
				t.Errorf("%v: got a use of %s, which is declared in %s, want only names of earlier files",
					positions.Position(use.Pos()), use.Name, order[rank(declared.Pos())])
			}
		}
	}
}
