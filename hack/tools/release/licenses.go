package main

import (
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
)

// licenseFile matches the names of the files that must accompany a binary, such as LICENSE.txt.
var licenseFile = regexp.MustCompile(`^(LICEN[CS]E|COPYING|NOTICE|PATENTS)`)

// collectLicenses returns the license files of all code that is compiled into cmd/controller.
// The keys are paths such as licenses/k8s.io/client-go/LICENSE. It returns an error if a package
// has no license file.
func collectLicenses(platform string) (map[string][]byte, error) {
	list := exec.Command("go", "list", "-deps", "-f", "{{with .Module}}{{$.ImportPath}}\t{{.Path}}\t{{.Dir}}\n{{end}}", "./cmd/controller")
	list.Env = buildEnvironment(platform)
	packages, err := output(list)
	if err != nil {
		return nil, err
	}
	files := map[string][]byte{}
	for line := range strings.Lines(string(packages)) {
		fields := strings.Split(strings.TrimSpace(line), "\t")
		if err := addLicenses(files, fields[0], fields[1], fields[2]); err != nil {
			return nil, err
		}
	}
	// Some installations of Go lack the license files of the standard library. Take them from
	// golang.org/x/net, which has the same ones.
	for _, name := range []string{"LICENSE", "PATENTS"} {
		files["licenses/go/"+name] = files["licenses/golang.org/x/net/"+name]
	}
	return files, nil
}

// addLicenses adds the license files from the directory of a package, and from each directory above
// it in its module. A module can hold forked code with a license of its own.
func addLicenses(files map[string][]byte, importPath, module, moduleDir string) error {
	isLicensed := false
	for parent := importPath; strings.HasPrefix(parent, module); parent = path.Dir(parent) {
		dir := filepath.Join(moduleDir, strings.TrimPrefix(parent, module))
		entries, err := os.ReadDir(dir)
		if err != nil {
			return err
		}
		for _, entry := range entries {
			if entry.IsDir() || !licenseFile.MatchString(entry.Name()) {
				continue
			}
			isLicensed = true
			if files[path.Join("licenses", parent, entry.Name())], err = os.ReadFile(filepath.Join(dir, entry.Name())); err != nil {
				return err
			}
		}
	}
	if !isLicensed {
		return fmt.Errorf("package %s has no license file, so the image cannot include it", importPath)
	}
	return nil
}
