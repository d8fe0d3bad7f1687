package main

import (
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/yaml"
)

const (
	mainFile     = "cmd/controller/main.go"
	registerFile = "pkg/apis/shop/v1alpha1/register.go"
	typesFile    = "pkg/apis/shop/v1alpha1/website_types.go"
	rolesFile    = "manifests/base/user-roles.yaml"
	sweepFile    = "sweep.yaml"
)

var (
	backup      = project{Kind: "Backup"}
	sharedFiles = []string{mainFile, registerFile, rolesFile, sweepFile}
)

func TestAddedKindHasTheFilesOfAFirstKind(t *testing.T) {
	dir := newProject(t, shop)
	for _, added := range []project{backup, {Kind: "Mouse", Plural: "Mice", ClusterScoped: true}, {Kind: "Zone", Group: "dns.acme.io"}} {
		alone := shop
		alone.Kind, alone.Plural, alone.ClusterScoped = added.Kind, added.Plural, added.ClusterScoped
		if added.Group != "" {
			alone.Group = added.Group
		}
		want, before := readTree(t, newProject(t, alone)), readTree(t, dir)

		mustAddCompletely(t, added, dir)

		got := readTree(t, dir)
		for name, content := range want {
			if previous, existed := before[name]; !existed && got[name] != content {
				t.Errorf("%s: got %q in %s, want %q", added.Kind, got[name], name, content)
			} else if existed && !slices.Contains(sharedFiles, name) && got[name] != previous {
				t.Errorf("%s: got a change in %s, want none", added.Kind, name)
			}
		}
	}
	wantMatches(t, dir, mainFile, `(\w+)controller "`, "backup mouse website zone")
	wantMatches(t, dir, mainFile, `m\.(Run|Add\(ctx, "\w+")`, `Add(ctx, "website" Add(ctx, "backup" Add(ctx, "mouse" Add(ctx, "zone" Run`)
	wantMatches(t, dir, registerFile, `&(\w+)List`, "Website Backup Mouse")
	wantMatches(t, dir, rolesFile, `"(\w+)"\], verbs: \[get`, "websites backups mice zones")
	wantMatches(t, dir, rolesFile, `"(\w+)"\], verbs: \[create`, "websites backups zones")
	wantMatches(t, dir, sweepFile, `apply: .*/(\w+)`, "website backup mouse zone")
	wantMatches(t, dir, sweepFile, `clusterWide: (\w+)`, "true")
}

// A status that nobody writes would make Helm and Flux wait forever.
func TestKindWithoutAControllerHasOnlyTypesAndASample(t *testing.T) {
	dir := newProject(t, shop)
	before := readTree(t, dir)

	must(t, runAdd([]string{"-kind", "Connection", "-controller=false", dir}))

	const types, sample = "pkg/apis/shop/v1alpha1/connection_types.go", "manifests/samples/connection.yaml"
	changed := readTree(t, dir)
	maps.DeleteFunc(changed, func(name, content string) bool { return before[name] == content })
	if diff := cmp.Diff([]string{rolesFile, sample, types, registerFile}, slices.Sorted(maps.Keys(changed))); diff != "" {
		t.Errorf("changed files (-want +got):\n%s", diff)
	}
	wantMatches(t, dir, types, `(?i)(status|json:"url"|resources=\w+)`, `resources=connections json:"url"`)
	wantMatches(t, dir, sample, `spec:\n  (\w+)`, "url")
}

func TestAddGivesTheEditRoleItsFirstRule(t *testing.T) {
	first := shop
	first.ClusterScoped = true
	dir := newProject(t, first)
	mustAddCompletely(t, backup, dir)
	wantMatches(t, dir, rolesFile, `rules:\n.*"(\w+)"\], verbs: \[create`, "backups")
}

func TestAddReadsTheNamesFromTheProject(t *testing.T) {
	dir := newProject(t, shop)
	must(t, os.Rename(dir+"/pkg/apis/shop", dir+"/pkg/apis/store"))
	editFile(t, dir+"/pkg/apis/store/v1alpha1/doc.go", replacing("GoName=Shop", "GoName=Store"))
	editFile(t, dir+"/go.mod", replacing("module github.com/acme/shop", "// module old\nmodule \"acme.test/new/v2\" // moved"))
	must(t, os.Rename(dir, dir+"-[clone]"))
	dir += "-[clone]"

	mustAddCompletely(t, backup, dir)

	wantMatches(t, dir, "pkg/apis/store/v1alpha1/backup_types.go", `/keep=(\w+)"`, "shop")
	wantMatches(t, dir, "pkg/controller/backup/controller_test.go", `(api ".*"|Custom\.\w+)`,
		`api "acme.test/new/v2/pkg/apis/store/v1alpha1" Custom.StoreV1alpha1`)
}

// However the user has saved the files, add only inserts lines, and they have the same meaning.
func TestAddKeepsTheBytesOfSavedFiles(t *testing.T) {
	plain := newProject(t, shop)
	mustAddCompletely(t, backup, plain)
	seeds := uint64(20)
	if testing.Short() {
		seeds = 3
	}
	for seed := range seeds {
		random, dir := rand.New(rand.NewPCG(seed, 0)), newProject(t, shop)
		for _, name := range append([]string{typesFile, "pkg/apis/shop/v1alpha1/doc.go", "manifests/base/keep.yaml"}, sharedFiles...) {
			editFile(t, dir+"/"+name, func(content string) string { return saveRandomly(t, random, name, content) })
		}
		before := readTree(t, dir)

		mustAddCompletely(t, backup, dir)

		for _, name := range sharedFiles {
			got := read(t, dir+"/"+name)
			if diff := cmp.Diff(meaning(t, name, read(t, plain+"/"+name)), meaning(t, name, got)); diff != "" {
				t.Errorf("seed %d: %s (-want +got):\n%s", seed, name, diff)
			}
			if strings.Contains(before[name], "\r\n") && strings.Count(got, "\r\n") != strings.Count(got, "\n") {
				t.Errorf("seed %d: got mixed line endings in %s, want CRLF", seed, name)
			}
			rest := got
			for line := range strings.Lines(before[name]) {
				var found bool
				if _, rest, found = strings.Cut(rest, line); !found {
					t.Fatalf("seed %d: %s has lost the line %q:\n%s", seed, name, line, got)
				}
			}
		}
		if _, err := runAddIn(t, project{Kind: "Website"}, dir); err == nil || !strings.Contains(err.Error(), "already exists") {
			t.Errorf("seed %d: got the error %v for the first kind, want it to exist", seed, err)
		}
	}
}

// saveRandomly changes the layout of a file, and keeps its meaning.
func saveRandomly(t *testing.T, random *rand.Rand, name, content string) string {
	sometimes := func(change func(string) string) {
		if random.IntN(2) == 0 {
			content = change(content)
		}
	}
	comment := "# steps: rules: ---"
	if filepath.Ext(name) == ".go" {
		comment = "// m.Run(ctx) s.AddKnownTypes(SchemeGroupVersion)"
		sometimes(replacing("\t", "    "))
		sometimes(replacing(", &Website", ",\n\t\t&Website"))
		sometimes(replacing("controller.Options{}, ", "controller.Options{},\n\t\t"))
	} else {
		sometimes(func(content string) string { return meaning(t, name, content) })
		sometimes(func(content string) string {
			return regexp.MustCompile(`(?m)^(- | )`).ReplaceAllString(content, "  $1")
		})
		sometimes(func(content string) string { return "---\n" + content })
	}
	if !strings.HasSuffix(name, "keep.yaml") { // a comment would become part of its multi-line string
		sometimes(func(content string) string {
			return regexp.MustCompile("\n").ReplaceAllStringFunc(content, func(string) string {
				return []string{"", "", "", " " + comment, "\n" + comment, "\n  " + comment, "\n"}[random.IntN(7)] + "\n"
			})
		})
	}
	sometimes(strings.TrimSpace)
	sometimes(replacing("\n", "\r\n"))
	sometimes(func(content string) string { return byteOrderMark + content })
	return content
}

// meaning returns a file without its comments and its layout.
func meaning(t *testing.T, name, content string) string {
	t.Helper()
	content = strings.TrimPrefix(content, byteOrderMark)
	if filepath.Ext(name) == ".go" {
		if len(parseSource(content).Decls) == 0 {
			t.Fatalf("got a syntax error in %s:\n%s", name, content)
		}
		return strings.Join(strings.Fields(regexp.MustCompile(`//.*`).ReplaceAllString(content, "")), " ")
	}
	var documents []string
	for _, document := range regexp.MustCompile(`(?m)^---`).Split(content, -1) {
		var fields map[string]any
		must(t, yaml.UnmarshalStrict([]byte(document), &fields))
		if normalized, err := yaml.Marshal(fields); err == nil && len(fields) > 0 {
			documents = append(documents, string(normalized))
		}
	}
	return strings.Join(documents, "---\n")
}

func TestAddPrintsTheLinesThatItCannotInsert(t *testing.T) {
	const addController = `exitOnError(m.Add(ctx, "backup", controller.Options{}, backupController.SetUp))`
	for name, test := range map[string]struct {
		file, before, after, want string
		clusterScoped             bool
	}{
		"renamed variable": {file: mainFile, before: "kube ", after: "client ", want: addController},
		"renamed manager":  {file: mainFile, before: "m.", after: "mgr.", want: `backupcontroller "github.com/acme/shop/`},
		"hidden package":   {file: mainFile, before: "websiteController", after: "controller", want: addController},
		"one line":         {file: mainFile, before: "SetUp))\n\n", after: "SetUp));", want: addController},
		"open comment":     {file: mainFile, before: "SetUp))\n", after: "SetUp)) /*\n*/", want: addController},
		"scheme builder":   {file: registerFile, before: "s.AddKnownTypes(", after: "register(s, ", want: "&Backup{}, &BackupList{})"},
		"renamed roles":    {file: rolesFile, before: "name: shop-", after: "name: store-", want: `["backups"], verbs: [create`},
		"flow style":       {file: sweepFile, before: "steps:\n", after: "steps: []\nother:\n", want: "samples/backup.yaml\n  want:"},
		"invalid YAML":     {file: sweepFile, before: "steps:", after: "steps: [", want: "samples/backup.yaml\n  want:"},
		"not cluster-wide": {
			file: sweepFile, before: "steps:", after: "clusterWide: false\nsteps:", want: "clusterWide: true", clusterScoped: true,
		},
		"other helper": {file: "cmd/controller/main_test.go", before: "func start(", after: "func run(", want: "func TestBackupSample"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := newProject(t, shop)
			editFile(t, dir+"/"+test.file, replacing(test.before, test.after))
			before := read(t, dir+"/"+test.file)

			output, err := runAddIn(t, project{Kind: "Backup", ClusterScoped: test.clusterScoped}, dir)

			must(t, err)
			if !strings.Contains(output, test.want) || read(t, dir+"/"+test.file) != before {
				t.Errorf("got this output, want it to contain %q, and %s unchanged:\n%s", test.want, test.file, output)
			}
			read(t, dir+"/pkg/controller/backup/controller.go")
		})
	}
}

func TestAddRespectsLinksModesAndMissingFiles(t *testing.T) {
	dir := newProject(t, shop)
	must(t, os.Rename(dir+"/"+sweepFile, dir+"/scenario.yaml"))
	must(t, os.Symlink("scenario.yaml", dir+"/"+sweepFile))
	must(t, os.Chmod(dir+"/scenario.yaml", 0o640))
	must(t, os.Chmod(dir+"/"+registerFile, 0o444))
	must(t, os.Remove(dir+"/"+rolesFile))

	output, err := runAddIn(t, backup, dir)

	must(t, err)
	wantMatches(t, dir, "scenario.yaml", `apply: .*/(\w+)`, "website backup")
	if info, err := os.Stat(dir + "/scenario.yaml"); err != nil || info.Mode() != 0o640 {
		t.Errorf("got %v and the error %v, want the mode 0640", info, err)
	}
	if !strings.Contains(output, registerFile+": Add") || !strings.Contains(output, rolesFile+": Add") {
		t.Errorf("got this output, want the lines for the read-only file and the missing file:\n%s", output)
	}
}

func TestAddRefusesAndChangesNothing(t *testing.T) {
	const api = "pkg/apis/shop/v1alpha1/"
	for _, test := range []struct {
		added               project
		file, content, want string
	}{
		{want: `-kind: got ""`},
		{added: project{Kind: "Test"}, want: "-kind: the generated code for Test would not work"},
		{added: project{Kind: "Website"}, want: "-kind: Website already exists in pkg/apis/shop/v1alpha1"},
		{added: project{Kind: "WebSite", Group: "dns.acme.io"}, want: "-kind: Website already exists"},
		{added: project{Kind: "Websites"}, want: `-kind: "websites" already names the resource of Website`},
		{added: project{Kind: "Site", Plural: "Websites"}, want: `-plural: "websites" already names`},
		{added: project{Kind: "WebsiteList"}, want: "-kind: WebsiteList needs the name WebsiteList"},
		{added: project{Kind: "AddToScheme"}, want: "-kind: AddToScheme needs the name AddToScheme"},
		{added: project{Kind: "WebsiteNamespace"}, want: "-kind: the generated listers"},
		{added: project{Kind: "Backup", Group: "shop.acme.com"}, want: "-group: shop.acme.com would share its directory"},
		{added: project{Kind: "Backup", Version: "v2"}, want: `-version: got "v2", want a version that the group`},
		{backup, "pkg/apis/shop/v1/doc.go", "// +groupName=shop.acme.io\npackage v1", `-version: got "", want a version`},
		{backup, "pkg/apis/dns/v1/doc.go", "// +groupName=dns.acme.io\npackage v1", "-group: the project has several groups"},
		{backup, api + "a.go", "package v1alpha1\ntype BackupSpec struct{}", "-kind: Backup needs the name BackupSpec"},
		{backup, api + "a.go", "package a\n// +genclient\n// +kubebuilder:resource:shortName=b;backup\n\ntype A int", `-kind: "backup"`},
		{backup, api + "a.go", "package v1alpha1\ntype {", api + "a.go:2:6: "},
		{backup, "cmd/controller/a.go", `package main; func a() { m.Add(ctx, "backup") }`, `-kind: Backup needs the name "backup"`},
		{backup, "cmd/controller/a.go", "package main; var backupController int", "-kind: Backup needs the name backupController"},
		{backup, "pkg/controller/backup/a.go", "package backup", "-kind: the files of Backup would collide with pkg/"},
		{backup, "manifests/samples/backup.yaml", "mine", "-kind: the files of Backup would collide with manifests/"},
		{backup, "go.mod", "", "DIRECTORY: "},
		{backup, api + "doc.go", "package v1alpha1", "DIRECTORY: "},
	} {
		dir := newProject(t, shop)
		if test.file != "" {
			writeFiles(t, dir, test.file)
			editFile(t, dir+"/"+test.file, func(string) string { return test.content })
		}
		before := readTree(t, dir)

		output, err := runAddIn(t, test.added, dir)

		if err == nil || !strings.HasPrefix(err.Error(), test.want) || output != "" {
			t.Errorf("got the error %v and the output %q, want only an error that starts with %q", err, output, test.want)
		}
		if !maps.Equal(readTree(t, dir), before) {
			t.Errorf("%s: got changed files, want none", test.want)
		}
	}
}

func TestAddRefusesADirectoryThatIsNoProject(t *testing.T) {
	for _, dir := range []string{t.TempDir(), t.TempDir() + "/missing", newProject(t, shop) + "/pkg"} {
		if _, err := runAddIn(t, backup, dir); err == nil || !strings.Contains(err.Error(), "is not a project") {
			t.Errorf("%s: got the error %v, want it to say that this is not a project", dir, err)
		}
	}
}

func TestFailedWriteRevertsTheOthers(t *testing.T) {
	dir := t.TempDir()
	writeFiles(t, dir, "a", "z/directory")
	before := readTree(t, dir)

	err := writeAll(dir, map[string][]byte{"new/deep/file": nil}, map[string][]byte{"a": []byte("edited"), "z": nil})

	if diff := cmp.Diff(before, readTree(t, dir)); err == nil || diff != "" {
		t.Errorf("got the error %v, want an error and the same files (-before +after):\n%s", err, diff)
	}
}

func newProject(t *testing.T, p project) (dir string) {
	t.Helper()
	dir = t.TempDir() + "/shop"
	must(t, create(p, dir))
	return dir
}

func runAddIn(t *testing.T, p project, dir string) (string, error) {
	var output strings.Builder
	stdout = &output
	t.Cleanup(func() { stdout = os.Stdout })
	err := add(p, dir)
	return output.String(), err
}

func mustAddCompletely(t *testing.T, p project, dir string) {
	t.Helper()
	if output, err := runAddIn(t, p, dir); err != nil || strings.Contains(output, "by hand") {
		t.Fatalf("got the error %v and this output, want nothing left to do:\n%s", err, output)
	}
}

// wantMatches compares the first group of each match in a file with want, which separates them with spaces.
func wantMatches(t *testing.T, dir, name, expression, want string) {
	t.Helper()
	var got []string
	for _, match := range regexp.MustCompile(expression).FindAllStringSubmatch(read(t, dir+"/"+name), -1) {
		got = append(got, match[1])
	}
	if strings.Join(got, " ") != want {
		t.Errorf("%s: got %q for %s, want %s", name, got, expression, want)
	}
}

func replacing(before, after string) func(string) string {
	return strings.NewReplacer(before, after).Replace
}

func editFile(t *testing.T, file string, change func(string) string) {
	t.Helper()
	must(t, os.WriteFile(file, []byte(change(read(t, file))), 0o600))
}

// readTree returns the content of each file below dir, and "" for each directory.
func readTree(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	must(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if files[name] = ""; err == nil && !entry.IsDir() {
			files[name] = read(t, dir+"/"+name)
		}
		return err
	}))
	return files
}
