package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
	"sigs.k8s.io/yaml"

	"github.com/steadwatch/steadwatch/pkg/conversion"
)

const conversionUsage = `usage: scaffold conversion NAMESPACE/SERVICE <CRDS

Checks that the versions of each CRD convert without a loss, and prints the CRDs.
Each CRD that declares moves is pointed at a webhook behind the Service. "make generate" runs this command.
`

func runConversion(args []string) error {
	namespace, name, _ := strings.Cut(strings.Join(args, " "), "/")
	if len(args) != 1 || namespace == "" || name == "" {
		fmt.Fprint(os.Stderr, conversionUsage)
		return errors.New("pass one argument, NAMESPACE/SERVICE")
	}
	return configureCRDs(os.Stdin, types.NamespacedName{Namespace: namespace, Name: name})
}

// configureCRDs prints nothing unless all CRDs pass the check.
func configureCRDs(in io.Reader, service types.NamespacedName) error {
	crds, err := readManifests(in)
	if err != nil {
		return err
	}
	var result strings.Builder
	var problems []error
	for _, crd := range crds {
		problems = append(problems, conversion.Configure(crd, service))
		document, err := yaml.Marshal(crd.Object)
		if err != nil {
			return err
		}
		fmt.Fprintf(&result, "---\n%s", document)
	}
	if err := errors.Join(problems...); err != nil {
		return err
	}
	_, err = fmt.Fprint(stdout, result.String())
	return err
}

const checkUpgradeUsage = `usage: scaffold check-upgrade MANIFESTS <INSTALLED_CRD

Checks that applying a file renames no field of a version in which objects are stored. "make deploy" runs this command.
`

func runCheckUpgrade(args []string) error {
	if len(args) != 1 {
		fmt.Fprint(os.Stderr, checkUpgradeUsage)
		return errors.New("pass one argument, MANIFESTS")
	}
	file, err := os.Open(args[0])
	if err != nil {
		return err
	}
	defer file.Close()
	manifests, manifestsErr := readManifests(file)
	installed, installedErr := readManifests(os.Stdin) // empty before the first release
	problems := []error{manifestsErr, installedErr}
	for _, crd := range installed {
		for _, next := range manifests {
			if next.GetKind() == crd.GetKind() && next.GetName() == crd.GetName() {
				problems = append(problems, conversion.CheckUpgrade(crd, next))
			}
		}
	}
	return errors.Join(problems...)
}

func readManifests(in io.Reader) (objects []*unstructured.Unstructured, _ error) {
	for decoder := utilyaml.NewYAMLToJSONDecoder(in); ; {
		var object unstructured.Unstructured
		if err := decoder.Decode(&object); errors.Is(err, io.EOF) {
			return objects, nil
		} else if err != nil {
			return nil, fmt.Errorf("read the manifests: %w", err)
		}
		if len(object.Object) > 0 {
			objects = append(objects, &object)
		}
	}
}
