package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// init removes the variables, such as GIT_DIR, with which a git hook points git to its repository.
// A test that runs "git init" or "git commit" in a temporary directory would otherwise change that repository.
func init() {
	names, _ := exec.Command("git", "rev-parse", "--local-env-vars").Output() // without git, nothing reads the variables
	for name := range strings.FieldsSeq(string(names)) {
		// Keep the settings of the caller, such as safe.directory, as git does when it enters a submodule.
		if name != "GIT_CONFIG_COUNT" && name != "GIT_CONFIG_PARAMETERS" {
			_ = os.Unsetenv(name) // cannot fail on Unix
		}
	}
}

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

// A git hook in a linked worktree gets variables that point every git command to the contributor's repository.
func TestRepositoryOfAGitHookIsLeftAlone(t *testing.T) {
	t.Parallel()
	repository := t.TempDir()
	test := exec.Command(os.Args[0], "-test.v", "-test.run=^TestVersionAndTag$")
	test.Env = append(os.Environ(), "GIT_DIR="+repository, "GIT_INDEX_FILE="+repository+"/index")

	if out, err := test.CombinedOutput(); err != nil || !strings.Contains(string(out), "--- PASS") {
		t.Errorf("got the error %v, want the test to pass:\n%s", err, out)
	}
	if files, err := os.ReadDir(repository); err != nil || len(files) > 0 {
		t.Errorf("got the files %v and the error %v in the hook's repository, want none", files, err)
	}
}

func TestInvalidImageNamesTheWayOut(t *testing.T) {
	for image, want := range map[string]string{"registry.example/Acme/steadwatch": "lowercase", "steadwatch:dev": "without IMAGE"} {
		if _, err := newBuilder(image, "", nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got the error %v, want one with %q", image, err, want)
		}
	}
}
