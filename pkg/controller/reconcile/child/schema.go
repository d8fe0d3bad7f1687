package child

import (
	"errors"
	"net/http"
	"regexp"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// schemaMismatch matches the messages with which the API server refuses an apply request that does
// not fit the schema. The first message reports an unknown field, a wrong type or a duplicate key.
// The second message reports a value that does not fit the Go type of a built-in kind, such as a
// fraction in an integer field. The messages for a live object that cannot be read, and for a
// conversion webhook that fails, do not match. See Apply in structuredmerge.go of the package
// k8s.io/apimachinery/pkg/util/managedfields/internal.
var schemaMismatch = regexp.MustCompile(`^failed to create typed patch object|` +
	`^failed to convert new object \([^)]*\) to proper version: unable to convert unstructured object`)

// invalidIfSchemaMismatch returns Invalid if err says that the configuration does not fit the
// schema. Otherwise it returns err. The API server reports this mistake with the code 500 and
// without a reason, so only the message identifies it. If there are several mistakes, that message
// can differ between requests.
func invalidIfSchemaMismatch(err error) error {
	response, ok := errors.AsType[*apierrors.StatusError](err)
	if !ok || !schemaMismatch.MatchString(response.ErrStatus.Message) {
		return err
	}
	return &apierrors.StatusError{ErrStatus: metav1.Status{
		Status:  metav1.StatusFailure,
		Code:    http.StatusUnprocessableEntity,
		Reason:  metav1.StatusReasonInvalid,
		Message: err.Error(),
	}}
}
