package e2e

import (
	"encoding/json"
	"fmt"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// Must ends the test after an unexpected error.
func (f *Fixture) Must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

// Check marks the test as failed if mismatch is not nil, but does not end the test. Equal, Contains
// and NotFound return such errors, and also work as conditions for poll.Eventually.
func (f *Fixture) Check(what string, mismatch error) {
	f.Helper()
	if mismatch != nil {
		f.Errorf("%s: %v", what, mismatch)
	}
}

// Equal returns an error that shows both values, unless they are equal.
func Equal[T comparable](got, want T) error {
	if got != want {
		return fmt.Errorf("got %#v, want %#v", got, want)
	}
	return nil
}

// Contains returns an error unless got contains all of the wanted texts.
func Contains(got string, want ...string) error {
	for _, text := range want {
		if !strings.Contains(got, text) {
			return fmt.Errorf("want %q in the text, got:\n%s", text, got)
		}
	}
	return nil
}

// NotFound takes the results of a Get, and returns an error unless the object was not found.
func NotFound(object any, err error) error {
	switch {
	case apierrors.IsNotFound(err):
		return nil
	case err != nil:
		return fmt.Errorf("got %w, want NotFound", err)
	}
	return fmt.Errorf("got %s, want NotFound", ToJSON(object))
}

// ToJSON marshals a value, and panics if that fails.
func ToJSON(value any) string {
	data, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return string(data)
}

// Exists matches every object. Pass it to WaitForDeployment or WaitForHTTPRoute.
func Exists[T any](T) bool { return true }
