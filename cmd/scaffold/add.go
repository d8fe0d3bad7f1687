package main

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// add adds the kind of p to the project in dir, and reads the other values of p from that project.
// It creates the files of the kind, and inserts lines into the files that all kinds share. If it
// cannot find the place for some lines, it prints them. After an error, the project is unchanged.
func add(p project, dir string) error {
	existing, err := readProject(dir)
	if err != nil {
		return err
	}
	if p, err = existing.complete(p); err != nil {
		return err
	}
	rendered, err := renderAll(p)
	if err != nil {
		return err
	}
	a := addition{project: p, dir: dir, rendered: rendered, created: map[string][]byte{}, edited: map[string][]byte{}}
	apiDirectory, controllerDirectory := "pkg/apis/"+p.APIDirectory(), "pkg/controller/"+p.Singular()
	systemTest := programDirectory + "/" + p.Singular() + "_test.go"
	isNewGroup := !slices.ContainsFunc(existing.apis, func(api apiPackage) bool { return api.group == p.Group })
	for name, content := range rendered {
		switch {
		case name == apiDirectory+"/"+p.Singular()+"_types.go", name == "manifests/samples/"+p.Singular()+".yaml",
			path.Dir(name) == apiDirectory && isNewGroup:
			a.created[name] = content
		case !p.NoController && (name == systemTest || path.Dir(name) == controllerDirectory):
			a.created[name] = content
		}
	}
	if err := existing.checkNames(p, a.created); err != nil {
		return err
	}
	names := slices.Collect(maps.Keys(a.created))
	if !p.NoController {
		// The package of the controller must be new, even if the names of its files are free.
		others, _ := fs.Glob(os.DirFS(dir), controllerDirectory+"/*.go")
		names = append(names, others...)
	}
	if conflicts := findConflicts(dir, names); len(conflicts) > 0 {
		return fmt.Errorf("-kind: the files of %s would collide with %s: move these files away, or choose another kind",
			p.Kind, strings.Join(conflicts, ", "))
	}

	if !isNewGroup {
		a.registerTypes(apiDirectory + "/register.go")
	}
	a.extendList("manifests/base/user-roles.yaml", p.Name+"-view", "rules")
	a.extendList("manifests/base/user-roles.yaml", p.Name+"-edit", "rules")
	if !p.NoController {
		a.registerController(programDirectory + "/main.go")
		a.extendSweep("sweep.yaml")
		if !existing.hasTestHelpers(rendered[programDirectory+"/main_test.go"]) {
			a.advise(systemTest, "Create it with these lines, and adapt the calls of start and must", string(a.created[systemTest]))
			delete(a.created, systemTest)
		}
	}
	if err := writeAll(dir, a.created, a.edited); err != nil {
		return err
	}
	a.report()
	return nil
}

// addition collects the changes that add a kind to a project. The keys of its maps are paths in
// the project.
type addition struct {
	project
	dir             string
	rendered        map[string][]byte // a new project that has only this kind
	created, edited map[string][]byte
	advice          []string // the changes that are left to the user
}

// edit passes the content of a file to change, and records the result. It returns false if the
// file is missing or read-only, or if change returns false.
func (a *addition) edit(name string, change func(content string) (string, bool)) bool {
	content, isEdited := a.edited[name]
	if !isEdited {
		file := filepath.Join(a.dir, name)
		info, err := os.Stat(file)
		if err != nil || info.Mode().Perm()&0o200 == 0 {
			return false
		}
		if content, err = os.ReadFile(file); err != nil {
			return false
		}
	}
	text, hasMark := strings.CutPrefix(string(content), byteOrderMark)
	changed, ok := change(text)
	if ok && changed != text {
		if hasMark {
			changed = byteOrderMark + changed
		}
		a.edited[name] = []byte(changed)
	}
	return ok
}

func (a *addition) advise(name, instruction, lines string) {
	a.advice = append(a.advice, fmt.Sprintf("%s: %s:\n\n%s", name, instruction, lines))
}

// renderedLines returns the lines of a rendered file that contain text, without their indentation.
func (a *addition) renderedLines(name, text string) (lines string) {
	for line := range strings.Lines(string(a.rendered[name])) {
		if strings.Contains(line, text) {
			lines += strings.TrimLeft(line, "\t")
		}
	}
	return lines
}

func (a *addition) registerTypes(name string) {
	call := a.renderedLines(name, ".AddKnownTypes(")
	if !a.edit(name, func(source string) (string, bool) { return insertKnownTypes(source, call) }) {
		a.advise(name, "Add this line to AddToScheme", call)
	}
}

func (a *addition) registerController(name string) {
	importSpec := a.renderedLines(name, a.Singular()+`controller "`)
	statements := a.renderedLines(name, a.Singular()+"Controller := ") + a.renderedLines(name, "m.Add(")
	if !a.edit(name, func(source string) (string, bool) { return insertController(source, importSpec, statements) }) {
		a.advise(name, "Add this import", importSpec)
		a.advise(name, "Add these lines before the manager runs, and adapt the names of the variables", statements)
	}
}

// extendList copies the items of a list from a rendered YAML file to the project's file. The list
// is the top-level field key of the object with the given name, or of a document without a name.
func (a *addition) extendList(name, object, key string) {
	items := listItems(string(a.rendered[name]), object, key)
	if items != "" && !a.edit(name, func(content string) (string, bool) { return appendItems(content, object, key, items) }) {
		a.advise(name, strings.TrimSuffix("Add these lines to the "+key+" of "+object, " of "), items)
	}
}

func (a *addition) extendSweep(name string) {
	const key = "clusterWide"
	line := a.renderedLines(name, key+":")
	if line != "" && !a.edit(name, func(content string) (string, bool) { return enableField(content, key) }) {
		// Without the field, the steps of a cluster-scoped kind would break the sweep.
		a.advise(name, "Set this field", line)
		a.advise(name, "Add these lines to the steps", listItems(string(a.rendered[name]), "", "steps"))
		return
	}
	a.extendList(name, "", "steps")
}

func (a *addition) report() {
	for _, name := range slices.Sorted(maps.Keys(a.created)) {
		fmt.Fprintln(stdout, "Created", name)
	}
	for _, name := range slices.Sorted(maps.Keys(a.edited)) {
		fmt.Fprintln(stdout, "Added lines to", name)
	}
	if len(a.advice) > 0 {
		fmt.Fprintf(stdout, "\nThe kind is not complete yet, because some files differ too much from a new project or are read-only. "+
			"Make these changes by hand.\n\n%s\n", strings.Join(a.advice, "\n"))
	}
	fmt.Fprintf(stdout, "Run \"make test\" to generate the code for %s and to test it.\n", a.Kind)
	warnAboutScope(a.project)
	if _, err := os.Stat(filepath.Join(a.dir, "manifests/namespaced")); err == nil && a.ClusterScoped {
		fmt.Fprintln(stdout, "The overlay manifests/namespaced cannot grant access to a cluster-scoped kind. Deploy manifests/base.")
	}
}
