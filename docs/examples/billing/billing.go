// Package billing is a client for a fictional billing system outside the cluster.
package billing

import (
	"context"
	"fmt"
	"net/http"
	"time"
)

// Accounts manages the account of each tenant. Both methods are idempotent and safe for concurrent
// use.
type Accounts interface {
	Open(ctx context.Context, tenant string) error
	Close(ctx context.Context, tenant string) error
}

// Client implements Accounts over HTTP. Its methods return an error if a request takes longer than
// a minute, or if the response status is not 200.
type Client struct{ URL string }

// Open opens the tenant's account by sending a PUT request to URL/tenant.
func (c Client) Open(ctx context.Context, tenant string) error {
	return c.send(ctx, http.MethodPut, tenant)
}

// Close closes the tenant's account by sending a DELETE request to URL/tenant.
func (c Client) Close(ctx context.Context, tenant string) error {
	return c.send(ctx, http.MethodDelete, tenant)
}

func (c Client) send(ctx context.Context, method, tenant string) error {
	request, err := http.NewRequestWithContext(ctx, method, c.URL+"/"+tenant, nil)
	if err != nil {
		return err
	}
	client := http.Client{Timeout: time.Minute}
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s billing account: %s", method, response.Status)
	}
	return nil
}
