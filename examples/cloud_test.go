package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"time"

	"example.com/platform/cloud"
)

// fakeCloud is the system that cloud.Client calls. A GET shows the instances as they were lag ago.
type fakeCloud struct {
	lag time.Duration

	mu        sync.Mutex
	instances []cloud.Instance
	history   []cloudSnapshot
	passwords map[string]string // by ID
	created   int
	// refuse, if set, returns the status with which a call fails, or 0.
	refuse func(*http.Request) int
}

type cloudSnapshot struct {
	time      time.Time
	instances []cloud.Instance
}

func newFakeCloud(lag time.Duration) *fakeCloud {
	return &fakeCloud{lag: lag, passwords: map[string]string{}}
}

func (f *fakeCloud) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.refuse != nil && f.refuse(r) != 0 {
		w.WriteHeader(f.refuse(r))
		return
	}
	var input struct {
		cloud.Instance
		cloud.Login
	}
	_ = json.NewDecoder(r.Body).Decode(&input) // some calls have no body
	instances := f.instances
	if r.Method == http.MethodGet {
		instances = f.lagging()
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /instances", func(http.ResponseWriter, *http.Request) {
		_ = json.NewEncoder(w).Encode(slices.DeleteFunc(slices.Clone(instances), func(i cloud.Instance) bool {
			return i.Identity != r.URL.Query().Get("identity") && string(i.UID) != r.URL.Query().Get("uid")
		}))
	})
	mux.HandleFunc("POST /instances", func(http.ResponseWriter, *http.Request) {
		f.created++
		input.ID = fmt.Sprint("instance-", f.created)
		f.store(append(f.instances, input.Instance))
		_ = json.NewEncoder(w).Encode(input.Instance)
	})
	handleInstance := func(pattern string, handle func(n int, id string)) {
		mux.HandleFunc(pattern, func(_ http.ResponseWriter, r *http.Request) {
			if n := slices.IndexFunc(instances, func(i cloud.Instance) bool { return i.ID == r.PathValue("id") }); n >= 0 {
				handle(n, r.PathValue("id"))
			} else {
				w.WriteHeader(http.StatusNotFound)
			}
		})
	}
	handleInstance("GET /instances/{id}", func(n int, _ string) { _ = json.NewEncoder(w).Encode(instances[n]) })
	handleInstance("PATCH /instances/{id}", func(n int, _ string) {
		input.Region = instances[n].Region
		f.store(slices.Replace(instances, n, n+1, input.Instance))
	})
	handleInstance("DELETE /instances/{id}", func(n int, _ string) { f.store(slices.Delete(instances, n, n+1)) })
	handleInstance("PUT /instances/{id}/password", func(_ int, id string) { f.passwords[id] = input.Password })
	handleInstance("POST /instances/{id}/login", func(_ int, id string) {
		_ = json.NewEncoder(w).Encode(f.passwords[id] == input.Password)
	})
	mux.ServeHTTP(w, r)
}

func (f *fakeCloud) store(instances []cloud.Instance) {
	f.instances = instances
	f.history = append(f.history, cloudSnapshot{time.Now(), slices.Clone(instances)})
}

func (f *fakeCloud) lagging() []cloud.Instance {
	for _, snapshot := range slices.Backward(f.history) {
		if time.Since(snapshot.time) >= f.lag {
			return snapshot.instances
		}
	}
	return nil
}

// inMemory calls a handler without a socket, so that a test can use simulated time.
type inMemory struct{ http.Handler }

func (m inMemory) RoundTrip(r *http.Request) (*http.Response, error) {
	response := httptest.NewRecorder()
	m.ServeHTTP(response, r)
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	return response.Result(), nil
}
