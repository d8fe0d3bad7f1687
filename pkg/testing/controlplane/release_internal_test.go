package controlplane

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"log"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/steadwatch/steadwatch/pkg/internal/roundtrip"
)

func TestDownload(t *testing.T) {
	const program = "a program"
	for name, test := range map[string]struct{ checksum, wantFile, wantError string }{
		"official":       {checksum: fmt.Sprintf("%x\n", sha256.Sum256([]byte(program))), wantFile: program},
		"wrong checksum": {checksum: "0123", wantError: "has the checksum"},
		"no response":    {wantError: "deadline exceeded"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server := roundtrip.Func(func(r *http.Request) (*http.Response, error) {
					response := httptest.NewRecorder()
					switch {
					case test.checksum == "":
						<-r.Context().Done()
						return nil, r.Context().Err()
					case strings.HasSuffix(r.URL.Path, "/kubectl.sha256"):
						fmt.Fprint(response, test.checksum)
					default:
						fmt.Fprint(response, program)
					}
					return response.Result(), nil
				})
				r := release{
					version: "v1.2.3",
					server:  "https://example.com",
					client:  &http.Client{Transport: server},
					cache:   t.TempDir(),
				}
				err := r.download(t.Context(), []string{"etcd", "kubectl"}, log.New(t.Output(), "", 0))
				if (err == nil) != (test.wantError == "") || !strings.Contains(fmt.Sprint(err), test.wantError) {
					t.Errorf("got the error %v, want one with %q", err, test.wantError)
				}
				if got, _ := os.ReadFile(filepath.Join(r.cache, "kubectl")); string(got) != test.wantFile {
					t.Errorf("got %q in the cache, want %q", got, test.wantFile)
				}
			})
		})
	}
}

func TestPublishedBinaries(t *testing.T) {
	for goos, want := range map[string][]string{
		"linux":  {"kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubectl"},
		"darwin": {"kubectl"},
	} {
		all := slices.Sorted(maps.Keys(mainPackages))
		got := slices.DeleteFunc(all, func(name string) bool { return !isPublished(name, goos) })
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", goos, got, want)
		}
	}
}

func TestWithoutBinaries(t *testing.T) {
	t.Setenv("KUBEBUILDER_ASSETS", "")
	t.Setenv("XDG_CACHE_HOME", "")
	t.Setenv("HOME", t.TempDir())
	_, err := Start(t.Context(), Config{})
	if !errors.Is(err, errNoBinaries) || !strings.Contains(err.Error(), "cmd/controlplane build etcd kube-apiserver") {
		t.Errorf("got %v, want errNoBinaries and what to do", err)
	}
}

// go test runs each package in its own directory, so most tests would not find such assets, and would be skipped.
func TestRelativeAssetsAreRefused(t *testing.T) {
	t.Setenv("KUBEBUILDER_ASSETS", "assets")
	t.Setenv(versionVariable, "")
	t.Setenv("XDG_CACHE_HOME", "")
	t.Setenv("HOME", t.TempDir())
	withAssets := t.TempDir()
	for _, name := range minimalBinaries {
		writeScript(t, withAssets+"/assets", name, "")
	}
	for _, dir := range []string{t.TempDir(), withAssets} {
		t.Chdir(dir)

		_, err := Start(t.Context(), Config{})

		const want = "KUBEBUILDER_ASSETS=assets: want an absolute path"
		if err == nil || errors.Is(err, errNoBinaries) || !strings.Contains(err.Error(), want) {
			t.Errorf("got the error %v, want %q, which skips no test", err, want)
		}
	}
}
