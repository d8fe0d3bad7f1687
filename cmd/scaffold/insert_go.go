package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strconv"
	"strings"
)

// The functions in this file find a place in the syntax tree, and insert lines into the text.
// Printing the tree instead would reformat the user's file. They return false if no place is safe.

// insertKnownTypes inserts call after the last call of AddKnownTypes that always runs.
func insertKnownTypes(source, call string) (string, bool) {
	for _, function := range functions(parseSource(source)) {
		for _, statement := range slices.Backward(function.Body.List) {
			expression, ok := statement.(*ast.ExprStmt)
			if !ok {
				continue
			}
			existing, ok := expression.X.(*ast.CallExpr)
			if !ok || len(existing.Args) == 0 || types.ExprString(existing.Args[0]) != "SchemeGroupVersion" {
				continue
			}
			if method := types.ExprString(existing.Fun); strings.HasSuffix(method, ".AddKnownTypes") {
				return insertAfter(source, statement, method+call[strings.Index(call, "("):])
			}
		}
	}
	return "", false
}

// insertController inserts statements before the manager runs, and adds their import. The names
// that the statements use must be declared at that place.
func insertController(source, importSpec, statements string) (string, bool) {
	file := parseSource(source)
	if !slices.ContainsFunc(file.Imports, func(spec *ast.ImportSpec) bool {
		hasOwnName := spec.Name == nil || spec.Name.Name == "controller"
		return hasOwnName && spec.Path.Value == `"github.com/steadwatch/steadwatch/pkg/controller"`
	}) {
		return "", false
	}
	for _, function := range functions(file) {
		body := function.Body.List
		run := slices.IndexFunc(body, runsManager)
		if run < 1 {
			continue
		}
		declared := declarations(file)
		addLocalNames(declared, body[:run])
		for _, name := range []string{"m", "ctx", "kube", "custom", "events", "exitOnError"} {
			if _, ok := declared[name]; !ok {
				return "", false
			}
		}
		if _, hidesPackage := declared["controller"]; hidesPackage {
			return "", false
		}
		// The imports come first in the file, so their positions stay valid.
		if changed, ok := insertAfter(source, body[run-1], statements); ok {
			return insertImport(changed, file, importSpec)
		}
	}
	return "", false
}

func runsManager(statement ast.Stmt) bool {
	for node := range ast.Preorder(statement) {
		if call, ok := node.(*ast.CallExpr); ok && isCall(call, "m.Run") {
			return true
		}
	}
	return false
}

// addLocalNames adds the variables that statements declare in their own block to names.
func addLocalNames(names map[string]string, statements []ast.Stmt) {
	for _, statement := range statements {
		switch statement := statement.(type) {
		case *ast.AssignStmt:
			for _, variable := range statement.Lhs {
				names[types.ExprString(variable)] = ""
			}
		case *ast.DeclStmt:
			for name := range declarations(&ast.File{Name: &ast.Ident{}, Decls: []ast.Decl{statement.Decl}}) {
				names[name] = ""
			}
		}
	}
}

// insertImport inserts an import beside the import with the most similar path, in gofmt's order.
func insertImport(source string, file *ast.File, importSpec string) (string, bool) {
	path := strconv.Quote(submatch(`"(.*)"`, importSpec))
	similarity := func(spec *ast.ImportSpec) (length int) {
		for length < min(len(path), len(spec.Path.Value)) && path[length] == spec.Path.Value[length] {
			length++
		}
		return length
	}
	neighbor := file.Imports[0]
	for _, spec := range file.Imports {
		if similarity(spec) > similarity(neighbor) || (similarity(spec) == similarity(neighbor) && spec.Path.Value < path) {
			neighbor = spec
		}
	}
	start, indentation := lineAt(source, offsetOf(neighbor.Pos()))
	if strings.TrimSpace(source[start:offsetOf(neighbor.Pos())]) == "import" {
		importSpec = "import " + importSpec
	}
	if neighbor.Path.Value < path {
		return insertAfter(source, neighbor, importSpec)
	}
	if neighbor.Doc != nil {
		start, _ = lineAt(source, offsetOf(neighbor.Doc.Pos()))
	}
	changed := insertLines(source, start, indentation, importSpec)
	return changed, len(parseSource(changed).Imports) == len(file.Imports)+1
}

// insertAfter inserts lines after node, with its indentation. Only a comment may follow node on
// its last line.
func insertAfter(source string, node ast.Node, lines string) (string, bool) {
	end := offsetOf(node.End())
	rest := submatch(`^([ \t;]*(?:/\*[^*\n]*\*/[ \t]*)?(?://.*)?\r?\n)`, source[end:])
	if rest == "" {
		return "", false
	}
	_, indentation := lineAt(source, offsetOf(node.Pos()))
	return insertLines(source, end+len(rest), indentation, lines), true
}

// parseSource returns the syntax tree of a file, which is empty after a syntax error.
func parseSource(source string) *ast.File {
	file, err := parser.ParseFile(token.NewFileSet(), "", source, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return &ast.File{Name: &ast.Ident{}}
	}
	return file
}

// offsetOf converts a position from parseSource, whose file set starts at 1, to an offset.
func offsetOf(position token.Pos) int { return int(position) - 1 }

func functions(file *ast.File) (result []*ast.FuncDecl) {
	for _, declaration := range file.Decls {
		if function, ok := declaration.(*ast.FuncDecl); ok && function.Body != nil {
			result = append(result, function)
		}
	}
	return result
}

func isCall(call *ast.CallExpr, function string) bool { return types.ExprString(call.Fun) == function }
