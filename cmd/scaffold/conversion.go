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
	var result strings.Builder
	var problems []error
	for decoder := utilyaml.NewYAMLToJSONDecoder(in); ; {
		var crd unstructured.Unstructured
		if err := decoder.Decode(&crd); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return fmt.Errorf("read the CRDs: %w", err)
		}
		if len(crd.Object) == 0 {
			continue
		}
		problems = append(problems, conversion.Configure(&crd, service))
		document, err := yaml.Marshal(crd.Object)
		if err != nil {
			return err
		}
		fmt.Fprintf(&result, "---\n%s", document)
	}
	if err := errors.Join(problems...); err != nil {
		return err
	}
	_, err := fmt.Fprint(stdout, result.String())
	return err
}
