package sweep_test

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/testing/sweep"
)

const (
	fakeAddress  = "127.0.0.1:$PORT1"
	proxyAddress = "127.0.0.1:$PORT2"
	apiToken     = "s3cr3t-t0ken"
)

// database is a resource of the fake cloud, and also the body of a call.
type database struct {
	Action string `json:"action,omitempty"` // only in a call
	ID     string `json:"id,omitempty"`
	Name   string `json:"name,omitempty"`  // unique, if set
	Token  string `json:"token,omitempty"` // makes a creation idempotent
	Tag    string `json:"tag,omitempty"`
	Size   string `json:"size,omitempty"`
	Nonce  string `json:"nonce,omitempty"` // random in each call

	visibleAt time.Time
}

func (d database) isPending() bool { return time.Now().Before(d.visibleAt) }

// api is a style of the fake cloud's API.
type api struct {
	// hasOnePath makes each call a POST to /rpc. Otherwise, the method says what a call does.
	hasOnePath bool
	newID      func(count int) string
	// isAsync makes a creation return status 202. The database appears half a second later.
	isAsync bool
	// redirects sends each call on to another path at the fake's own address.
	redirects bool
	// keepsTombstones makes a deletion replace the database with an entry that calls cannot see.
	keepsTombstones bool
}

var (
	restAPI    = api{newID: func(count int) string { return fmt.Sprint("db-", count) }}
	rpcAPI     = api{hasOnePath: true, newID: func(int) string { return rand.Text() }}
	numericAPI = api{newID: strconv.Itoa}

	asyncAPI       = api{newID: restAPI.newID, isAsync: true}
	redirectingAPI = api{newID: restAPI.newID, isAsync: true, redirects: true}
)

// cloud is the fake of a service for databases.
type cloud struct {
	api
	mu         sync.Mutex
	databases  []database
	tombstones []database
	count      int
}

func (c *cloud) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r.URL.Path == "/state" {
		visible := slices.DeleteFunc(slices.Concat(c.tombstones, c.databases), database.isPending)
		_ = json.NewEncoder(w).Encode(map[string][]database{"databases": visible})
		return
	}
	if c.redirects && !r.URL.Query().Has("moved") {
		own := r.Context().Value(http.LocalAddrContextKey)
		http.Redirect(w, r, fmt.Sprint("http://", own, r.URL.Path, "?moved&", r.URL.RawQuery), http.StatusTemporaryRedirect)
		return
	}
	var in database
	_ = json.NewDecoder(r.Body).Decode(&in) // a GET has no body
	if !c.hasOnePath {
		in.Action = r.Method
		in.ID = strings.TrimPrefix(r.URL.Path, "/databases/")
		if in.Action == http.MethodGet {
			in.Name, in.Tag = r.URL.Query().Get("name"), r.URL.Query().Get("tag")
		}
	}
	isSame := func(a, b string) bool { return a != "" && a == b }
	i := slices.IndexFunc(c.databases, func(d database) bool {
		isFoundByTag := in.Action == http.MethodGet && isSame(d.Tag, in.Tag)
		return d.ID == in.ID || isSame(d.Name, in.Name) || isSame(d.Token, in.Token) || isFoundByTag
	})
	switch {
	case r.Header.Get("Authorization") != "Bearer "+apiToken:
		w.WriteHeader(http.StatusUnauthorized)
		return
	case in.Action == http.MethodPost && i < 0:
		c.count++
		i = len(c.databases)
		c.databases = append(c.databases, database{ID: c.newID(c.count), Name: in.Name, Token: in.Token, Tag: in.Tag, Size: in.Size})
		if c.isAsync {
			c.databases[i].visibleAt = time.Now().Add(500 * time.Millisecond)
			w.WriteHeader(http.StatusAccepted)
		}
	case i >= 0 && in.Action != http.MethodPost && c.databases[i].isPending():
		w.WriteHeader(http.StatusConflict)
		return
	case i < 0:
		w.WriteHeader(http.StatusNotFound)
		return
	case in.Action == http.MethodPut:
		c.databases[i].Tag, c.databases[i].Size = in.Tag, in.Size
	case in.Action == http.MethodDelete:
		if c.keepsTombstones {
			c.tombstones = append(c.tombstones, database{ID: c.databases[i].ID, Name: c.databases[i].Name, Size: "deleted"})
		}
		c.databases = slices.Delete(c.databases, i, i+1)
		_, _ = w.Write([]byte("{}"))
		return
	}
	_ = json.NewEncoder(w).Encode(c.databases[i])
}

var errNotFound = errors.New("not found")

// call sends one call to the cloud at address. action is an HTTP method.
func (a api) call(ctx context.Context, address, action string, in database) (out database, _ error) {
	method, path := action, "/databases/"+in.ID
	if a.hasOnePath {
		method, path, in.Action, in.Nonce = http.MethodPost, "/rpc", action, rand.Text()
	} else if action == http.MethodGet && in.ID == "" {
		path += "?name=" + in.Name + "&tag=" + in.Tag
	}
	body, _ := json.Marshal(in)
	if method == http.MethodGet {
		body = nil
	}
	request, err := http.NewRequestWithContext(ctx, method, "http://"+sweep.Expand(ctx, address)+path, strings.NewReader(string(body)))
	if err != nil {
		return out, err
	}
	request.Header.Set("Authorization", "Bearer "+apiToken)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return out, err
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK, http.StatusAccepted:
		return out, json.NewDecoder(response.Body).Decode(&out)
	case http.StatusNotFound:
		return out, errNotFound
	}
	// A careless client puts its credential into the error, and so into the log.
	return out, fmt.Errorf("status %d with the token %s", response.StatusCode, apiToken)
}

// serve returns an actor that serves a new handler in each run.
func serve(newHandler func() http.Handler) sweep.RunFunc {
	return func(ctx context.Context, _ *rest.Config) error {
		server := &http.Server{Addr: sweep.Expand(ctx, fakeAddress), Handler: newHandler(), ReadHeaderTimeout: time.Minute}
		context.AfterFunc(ctx, func() { _ = server.Close() })
		return server.ListenAndServe()
	}
}
