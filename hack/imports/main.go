// Command imports checks the imports of the modules in the given directories against rules.go, and
// prints each violation with its reason.
package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"os/exec"
	"slices"
	"strings"
)

const module = "github.com/steadwatch/steadwatch"

// goPackage is a package in the output of "go list -test".
type goPackage struct {
	ImportPath string
	// ForTest is set for the variants of a package that are compiled for its tests.
	ForTest       string
	Imports, Deps []string
}

func main() {
	log.SetFlags(0)
	var found []string
	for _, directory := range os.Args[1:] {
		packages, err := list(directory)
		if err != nil {
			log.Fatalf("list the packages in %s: %v", directory, err)
		}
		for _, p := range packages {
			found = append(found, violations(p)...)
		}
	}
	if len(found) > 0 {
		slices.Sort(found)
		log.Fatal(strings.Join(slices.Compact(found), "\n"))
	}
}

func list(directory string) (packages []goPackage, _ error) {
	command := exec.Command("go", "list", "-C", directory, "-tags=long", "-test", "-json=ImportPath,ForTest,Imports,Deps", "./...")
	command.Stderr = os.Stderr
	output, err := command.Output()
	if err != nil {
		return nil, err
	}
	for decoder := json.NewDecoder(bytes.NewReader(output)); decoder.More(); {
		var p goPackage
		if err := decoder.Decode(&p); err != nil {
			return nil, err
		}
		if !strings.HasSuffix(p.ImportPath, ".test") { // the generated main package of a test
			packages = append(packages, p)
		}
	}
	return packages, nil
}

func violations(p goPackage) (found []string) {
	importer, isTest := shorten(p.ImportPath), p.ForTest != ""
	if isTest {
		importer = shorten(p.ForTest)
	} else {
		found = layerViolations(importer, p.Imports)
	}
	for _, r := range rules {
		if !r.importers.contains(importer) || (isTest && !r.includesTests) {
			continue
		}
		imports := p.Imports
		if r.includesIndirect {
			imports = p.Deps
		}
		for _, path := range imports {
			if imported := shorten(path); r.forbidden.contains(imported) {
				found = append(found, fmt.Sprintf("%s must not import %s: %s", importer, imported, r.reason))
			}
		}
	}
	return found
}

func layerViolations(importer string, imports []string) (found []string) {
	if !matches("./pkg/...", importer) {
		return nil
	}
	own := layerOf(importer)
	if own < 0 {
		return []string{importer + " is in no layer: add its folder to hack/imports/rules.go and ARCHITECTURE.md"}
	}
	for _, path := range imports {
		if imported := shorten(path); layerOf(imported) > own {
			found = append(found, fmt.Sprintf("%s must not import %s: it is in a higher layer, see ARCHITECTURE.md", importer, imported))
		}
	}
	return found
}

// layerOf returns the index of a package's layer, or -1.
func layerOf(path string) int {
	layer, longest := -1, ""
	for index, folders := range layers {
		for _, folder := range folders {
			if matches("./pkg/"+folder+"/...", path) && len(folder) > len(longest) {
				layer, longest = index, folder
			}
		}
	}
	return layer
}

// shorten converts a path from the go command, which can end in " [x.test]", to the notation of
// packageSet.
func shorten(path string) string {
	path, _, _ = strings.Cut(path, " ")
	return strings.Replace(path, module, ".", 1)
}

func (s packageSet) contains(path string) bool {
	matchesPath := func(pattern string) bool { return matches(pattern, path) }
	return slices.ContainsFunc(s.include, matchesPath) && !slices.ContainsFunc(s.exclude, matchesPath)
}

func matches(pattern, path string) bool {
	if parent, isTree := strings.CutSuffix(pattern, "..."); isTree {
		return strings.HasPrefix(path+"/", parent)
	}
	return path == pattern
}
