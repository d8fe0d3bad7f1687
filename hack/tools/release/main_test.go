package main

import (
	"os/exec"
	"strings"
	"testing"
)

func TestVersionAndTag(t *testing.T) {
	t.Chdir(t.TempDir())
	shell := func(script string) string {
		t.Helper()
		out, err := exec.Command("sh", "-ec", script).CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v: %s", script, err, out)
		}
		return strings.TrimSpace(string(out))
	}
	check := func(image, version, wantTag, wantVersion string) {
		t.Helper()
		b, err := newBuilder("registry.example/steadwatch"+image, version, nil)
		if err != nil {
			t.Fatal(err)
		}
		if b.tag.TagStr() != wantTag || b.version != wantVersion {
			t.Errorf("got the tag %s and the version %s, want %s and %s",
				b.tag.TagStr(), b.version, wantTag, wantVersion)
		}
	}

	check("", "", "dev", "dev")
	commit := shell(`git init -q; touch file; git add file; git -c user.name=a -c user.email=a@example.com commit -qm first
		git rev-parse --short=12 HEAD`)
	check("", "", commit, commit)
	check(":v1", "", "v1", "v1")
	check("", "v2", "v2", "v2")
	shell("echo changed >file")
	check("", "", commit+"-dirty", commit+"-dirty")
}

func TestInvalidImageNamesTheWayOut(t *testing.T) {
	for image, want := range map[string]string{"registry.example/Acme/steadwatch": "lowercase", "steadwatch:dev": "without IMAGE"} {
		if _, err := newBuilder(image, "", nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got the error %v, want one with %q", image, err, want)
		}
	}
}
