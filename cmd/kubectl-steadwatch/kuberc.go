package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/util/homedir"
)

// emptyKuberc is a document without preferences. kubectl uses the first document that is valid.
const emptyKuberc = `{"apiVersion": "kubectl.config.k8s.io/v1beta1", "kind": "Preference"}`

// ignoreKubercDefaults makes all later commands use a temporary copy of the user's kuberc file that
// has no defaults for flags. Such a default could change what a command reads or prints, or where
// it listens. flag is the value of --kuberc. The caller must call remove when it is done with k.
//
// KUBERC=off would also turn off the file's policy for credential plugins. Flags cannot override
// every default, because some, such as --as-group, have no value that means "not set".
func (k *kubectl) ignoreKubercDefaults(ctx context.Context, flag string) (remove func(), _ error) {
	content, isUsed, err := k.readKuberc(ctx, flag)
	if err != nil || !isUsed {
		return func() {}, err
	}
	if content, err = withoutDefaults(content); err != nil {
		return nil, fmt.Errorf("read the kuberc file: %w", err)
	}
	file, err := os.CreateTemp("", "kuberc-")
	if err != nil {
		return nil, fmt.Errorf("copy the kuberc file: %w", err)
	}
	remove = func() { os.Remove(file.Name()) }
	_, err = file.Write(content)
	if err := errors.Join(err, file.Close()); err != nil {
		remove()
		return nil, fmt.Errorf("copy the kuberc file: %w", err)
	}
	// The variable KUBERC would not do, because kubectl 1.34 ignores a path in it.
	k.flags = append(k.flags, "--kuberc", file.Name())
	return remove, nil
}

// readKuberc returns the content of the user's kuberc file. isUsed is false if there is no such
// file, or if kubectl does not read kuberc files.
func (k *kubectl) readKuberc(ctx context.Context, flag string) (content []byte, isUsed bool, err error) {
	path := cmp.Or(flag, os.Getenv("KUBERC"))
	if path == "off" {
		return nil, false, nil
	}
	if content, err = os.ReadFile(path); err != nil && flag != "" {
		return nil, false, fmt.Errorf("read the kuberc file: %w", err)
	}
	// If KUBERC names a missing file, kubectl 1.34 reads the usual file, and later versions fail.
	if err != nil {
		if content, err = os.ReadFile(filepath.Join(homedir.HomeDir(), ".kube", "kuberc")); err != nil {
			return nil, false, nil
		}
		// kubectl only warns about an invalid file in this place, but would refuse its copy.
		content = append(content, "\n---\n"+emptyKuberc...)
	}
	// kubectl lacks the flag before version 1.34, and with KUBECTL_KUBERC=false.
	flags, err := output(k.command(ctx, "options"))
	return content, bytes.Contains(flags, []byte("--kuberc")), err
}

// withoutDefaults removes the defaults from each document of a kuberc file. It keeps all other
// fields, even if only a later kubectl knows them. Aliases cannot replace a built-in command.
func withoutDefaults(kuberc []byte) (result []byte, _ error) {
	documents := yaml.NewYAMLReader(bufio.NewReader(bytes.NewReader(kuberc)))
	for {
		document, err := documents.Read()
		if errors.Is(err, io.EOF) {
			return result, nil
		}
		if err != nil {
			return nil, err
		}
		// An invalid document stays as it is, for kubectl to skip or report.
		var fields map[string]json.RawMessage
		if yaml.Unmarshal(document, &fields) == nil {
			delete(fields, "defaults")
			delete(fields, "overrides")        // the name in v1alpha1
			document, _ = json.Marshal(fields) // the fields have just been decoded
		}
		result = fmt.Appendf(result, "%s\n---\n", document)
	}
}
