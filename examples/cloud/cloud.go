// Package cloud is a client for a fictional cloud. The cloud makes up the IDs of its database
// instances, accepts no idempotency token, and its reads lag behind its writes.
package cloud

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/external"
)

// Instance is a database in the cloud. Identity and UID are its tags.
type Instance struct {
	ID       string    `json:"id,omitempty"`
	Region   string    `json:"region,omitempty"`
	Size     string    `json:"size"`
	Identity string    `json:"identity"`
	UID      types.UID `json:"uid"`
}

// Client calls the cloud. Each call has a timeout of 10 seconds. It is safe for concurrent use.
type Client struct {
	URL string
	// Transport, if set, replaces http.DefaultTransport.
	Transport http.RoundTripper
}

// Search returns the instances that have one of the two tags, in all regions.
func (c Client) Search(ctx context.Context, tags external.Tags) ([]external.Resource, error) {
	var instances []Instance
	query := url.Values{"identity": {tags.Identity}, "uid": {string(tags.UID)}}
	if err := c.send(ctx, http.MethodGet, "/instances?"+query.Encode(), nil, &instances); err != nil {
		return nil, err
	}
	var resources []external.Resource
	for _, i := range instances {
		resources = append(resources, external.Resource{ID: i.ID, Tags: external.Tags{Identity: i.Identity, UID: i.UID}})
	}
	return resources, nil
}

// Get returns an instance.
func (c Client) Get(ctx context.Context, id string) (Instance, error) {
	var instance Instance
	err := c.send(ctx, http.MethodGet, "/instances/"+id, nil, &instance)
	return instance, err
}

// Save creates the instance if it has no ID, and otherwise changes its size and its tags. It
// returns the ID.
func (c Client) Save(ctx context.Context, instance Instance) (string, error) {
	if instance.ID != "" {
		return instance.ID, c.send(ctx, http.MethodPatch, "/instances/"+instance.ID, instance, nil)
	}
	err := c.send(ctx, http.MethodPost, "/instances", instance, &instance)
	return instance.ID, err
}

// Delete deletes an instance. It succeeds if the instance is already gone.
func (c Client) Delete(ctx context.Context, id string) error {
	if err := c.send(ctx, http.MethodDelete, "/instances/"+id, nil, nil); !errors.Is(err, errNotFound) {
		return err
	}
	return nil
}

// Login is the body of the two calls that take a password.
type Login struct {
	Password string `json:"password"`
}

// SetPassword replaces the password of an instance.
func (c Client) SetPassword(ctx context.Context, id, password string) error {
	return c.send(ctx, http.MethodPut, "/instances/"+id+"/password", Login{password}, nil)
}

// CanLogIn reports whether an instance accepts the password.
func (c Client) CanLogIn(ctx context.Context, id, password string) (bool, error) {
	var isAccepted bool
	err := c.send(ctx, http.MethodPost, "/instances/"+id+"/login", Login{password}, &isAccepted)
	return isAccepted, err
}

var errNotFound = errors.New("the instance does not exist")

// send sends input as JSON, and decodes the response into output. Both can be nil.
func (c Client) send(ctx context.Context, method, path string, input, output any) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	var body bytes.Buffer
	if input != nil {
		if err := json.NewEncoder(&body).Encode(input); err != nil {
			return err
		}
	}
	request, err := http.NewRequestWithContext(ctx, method, c.URL+path, &body)
	if err != nil {
		return err
	}
	// A redirect can lead to a login page, whose status 200 says nothing about the instance.
	stay := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	client := http.Client{Transport: c.Transport, CheckRedirect: stay}
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	switch {
	case response.StatusCode == http.StatusNotFound:
		return fmt.Errorf("%s %s: %w", method, request.URL.Path, errNotFound)
	case response.StatusCode != http.StatusOK:
		return fmt.Errorf("%s %s: %s", method, request.URL.Path, response.Status)
	case output == nil:
		return nil
	}
	return json.NewDecoder(response.Body).Decode(output)
}
