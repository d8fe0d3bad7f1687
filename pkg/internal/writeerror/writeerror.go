// Package writeerror recognizes the errors of writes that several packages treat alike.
package writeerror

import (
	"errors"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// ErrOwnerStale is child.ErrOwnerStale. It is declared here, because package controller has to
// recognize it, and cannot import package child.
var ErrOwnerStale = errors.New("the cached owner is stale")

// IsRefusal reports whether err has one of the codes with which validation and admission refuse a
// request.
func IsRefusal(err error) bool {
	return apierrors.IsInvalid(err) || apierrors.IsForbidden(err) || apierrors.IsBadRequest(err)
}
