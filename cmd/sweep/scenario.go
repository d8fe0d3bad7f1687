package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	strictjson "sigs.k8s.io/json"
	"sigs.k8s.io/yaml"

	"github.com/steadwatch/steadwatch/pkg/testing/sweep"
)

// scenarioFile is the YAML form of a sweep.Scenario. Paths in the file are relative to the file's
// directory.
type scenarioFile struct {
	Controller  program  `json:"controller"`
	Actor       *program `json:"actor"`
	CRDs        []string `json:"crds"`
	Upgrade     *upgrade `json:"upgrade"`
	Steps       []step   `json:"steps"`
	ClusterWide bool     `json:"clusterWide"`
	Ignore      []string `json:"ignore"`
	Settle      string   `json:"settle"`
	Timeout     string   `json:"timeout"`
	Baselines   int      `json:"baselines"`
	Parallel    int      `json:"parallel"`

	KnownFailures []sweep.KnownFailure `json:"knownFailures"`
}

type upgrade struct {
	Previous  program  `json:"previous"`
	CRDs      []string `json:"crds"`
	AfterStep int      `json:"afterStep"`
}

type program struct {
	Command []string          `json:"command"`
	Env     map[string]string `json:"env"`
}

// step is the YAML form of a sweep.Step. Each field of type any accepts an inline object, a file
// name, or a list of objects and file names.
type step struct {
	Apply       any                        `json:"apply"`
	Patch       any                        `json:"patch"`
	Delete      any                        `json:"delete"`
	Propagation metav1.DeletionPropagation `json:"propagation"`
	Want        any                        `json:"want"`
	Gone        any                        `json:"gone"`
	NoFaults    bool                       `json:"noFaults"`
}

func readScenario(path string) (s sweep.Scenario, _ error) {
	file, err := decodeFile(path)
	if err != nil {
		return s, err
	}
	dir, err := filepath.Abs(filepath.Dir(path))
	if err != nil {
		return s, err
	}
	s = sweep.Scenario{ClusterWide: file.ClusterWide, Ignore: file.Ignore, Baselines: file.Baselines, Parallel: file.Parallel}
	s.KnownFailures = file.KnownFailures
	if s.Controller, err = file.Controller.find(dir); err != nil {
		return s, fmt.Errorf("controller.command: %w", err)
	}
	if file.Actor != nil {
		if s.Actor, err = file.Actor.find(dir); err != nil {
			return s, fmt.Errorf("actor.command: %w", err)
		}
	}
	if s.Settle, err = time.ParseDuration(cmp.Or(file.Settle, "0")); err != nil {
		return s, fmt.Errorf("settle: %w", err)
	}
	if s.Timeout, err = time.ParseDuration(cmp.Or(file.Timeout, "0")); err != nil {
		return s, fmt.Errorf("timeout: %w", err)
	}
	if s.CRDs, err = findFiles(dir, file.CRDs); err != nil {
		return s, fmt.Errorf("crds: %w", err)
	}
	if file.Upgrade != nil {
		if s.Upgrade, err = file.Upgrade.convert(dir); err != nil {
			return s, fmt.Errorf("upgrade.%w", err)
		}
	}
	for i, step := range file.Steps {
		converted, err := step.convert(dir)
		if err != nil {
			return s, fmt.Errorf("step %d: %w", i+1, err)
		}
		s.Steps = append(s.Steps, converted)
	}
	return s, nil
}

// decodeFile reads and decodes a scenario file. It returns an error for unknown or duplicate
// fields.
func decodeFile(path string) (file scenarioFile, _ error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return file, errors.Unwrap(err) // drop the path, because the caller adds it
	}
	if data, err = yaml.YAMLToJSONStrict(data); err != nil {
		return file, err
	}
	unknown, err := strictjson.UnmarshalStrict(data, &file)
	if err == nil && len(unknown) > 0 {
		err = fmt.Errorf("%w: docs/reference/sweep.md lists the fields", unknown[0])
	}
	return file, err
}

// find returns a RunFunc that runs the program in the directory dir. It returns an error if the
// command is empty or the binary is not found.
func (p program) find(dir string) (sweep.RunFunc, error) {
	if len(p.Command) == 0 {
		return nil, errors.New("missing: want a list such as [./manager, --leader-elect=false]")
	}
	if strings.Contains(p.Command[0], "/") {
		p.Command[0] = resolve(dir, p.Command[0])
	}
	if _, err := exec.LookPath(p.Command[0]); err != nil {
		return nil, err
	}
	return sweep.Program{Command: p.Command, Env: p.Env, Dir: dir}.Run, nil
}

func (u upgrade) convert(dir string) (_ *sweep.Upgrade, err error) {
	converted := &sweep.Upgrade{AfterStep: u.AfterStep}
	if converted.Previous, err = u.Previous.find(dir); err != nil {
		return nil, fmt.Errorf("previous.command: %w", err)
	}
	if converted.CRDs, err = findFiles(dir, u.CRDs); err != nil {
		return nil, fmt.Errorf("crds: %w", err)
	}
	return converted, nil
}

// findFiles resolves the given paths relative to dir. It returns an error if a path does not exist.
func findFiles(dir string, paths []string) (resolved []string, _ error) {
	for _, path := range paths {
		if _, err := os.Stat(resolve(dir, path)); err != nil {
			return nil, err
		}
		resolved = append(resolved, resolve(dir, path))
	}
	return resolved, nil
}

func (s step) convert(dir string) (sweep.Step, error) {
	var errs []error
	read := func(value any) string {
		text, err := toYAML(dir, value)
		errs = append(errs, err)
		return text
	}
	converted := sweep.Step{
		Apply: read(s.Apply), Patch: read(s.Patch), Delete: read(s.Delete), Propagation: s.Propagation,
		Want: read(s.Want), Gone: read(s.Gone), NoFaults: s.NoFaults,
	}
	return converted, errors.Join(errs...)
}

// toYAML converts a field of a step to YAML documents. value is an inline object, a file name
// relative to dir, or a list of objects and file names.
func toYAML(dir string, value any) (string, error) {
	switch value := value.(type) {
	case nil:
		return "", nil
	case string:
		data, err := os.ReadFile(resolve(dir, value))
		return string(data), err
	case []any:
		var documents []string
		for _, item := range value {
			document, err := toYAML(dir, item)
			if err != nil {
				return "", err
			}
			documents = append(documents, document)
		}
		return strings.Join(documents, "\n---\n"), nil
	}
	data, err := json.Marshal(value)
	return string(data), err
}

func resolve(dir, path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(dir, path)
}
