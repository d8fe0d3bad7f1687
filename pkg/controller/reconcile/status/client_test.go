package status_test

import (
	"context"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
)

// fakeClient stands for a generated client of WebApps. It records its requests, and responds to each with err. These tests do not
// use pkg/generated, because generated code compiles with only one version of client-go, and the library supports two.
type fakeClient struct {
	err error

	requests []string // such as "update status"
	updated  *v1alpha1.WebApp
	patched  struct {
		name      string
		patchType types.PatchType
		data      []byte
	}
}

func (c *fakeClient) UpdateStatus(ctx context.Context, app *v1alpha1.WebApp, _ metav1.UpdateOptions) (*v1alpha1.WebApp, error) {
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	c.requests = append(c.requests, "update status")
	c.updated = app
	return &v1alpha1.WebApp{}, c.err
}

func (c *fakeClient) Patch(_ context.Context, name string, patchType types.PatchType, data []byte, _ metav1.PatchOptions,
	subresources ...string) (*v1alpha1.WebApp, error) {
	c.requests = append(c.requests, "patch "+strings.Join(subresources, "/"))
	c.patched.name = name
	c.patched.patchType = patchType
	c.patched.data = data
	return &v1alpha1.WebApp{}, c.err
}
