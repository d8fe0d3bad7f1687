package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"
)

// explainEach returns a leader that responds with the result of explain for each key.
func explainEach(explain func(key string) string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var subjects []subject
		_ = json.NewDecoder(r.Body).Decode(&subjects) // the output then lacks the explanations
		for _, s := range subjects {
			key := path.Join(s.Namespace, s.Name)
			_ = json.NewEncoder(w).Encode(map[string]string{"Key": key, "Body": explain(key)}) // the plugin may have exited
			_ = http.NewResponseController(w).Flush()
		}
	}
}

// explainRoles returns a command that explains the Roles r1 to r1000. Cases in script replace the responses of kubectl.
func explainRoles(t *testing.T, leader http.Handler, script string) (_ *exec.Cmd, stderr *bytes.Buffer) {
	server := httptest.NewServer(leader)
	t.Cleanup(server.Close)
	command := pluginCommand(t, script+`
case "$*" in get*roles*)
  printf '{"kind": "List", "items": ['
  seq -s, -f '{"apiVersion": "rbac/v1", "kind": "Role", "metadata": {"name": "r%g"}}' 1000 | sed 's/,$//'
  echo ']}'; exit
esac`+clusterWithARole, "explain", "roles")
	command.Env = append(command.Env, "LEADER="+server.Listener.Addr().String())
	stderr = &bytes.Buffer{}
	command.Stderr = stderr
	return command, stderr
}

func TestEachObjectOfAKindIsExplained(t *testing.T) {
	var want strings.Builder
	for n := 1; n <= 1000; n++ {
		fmt.Fprintf(&want, "==> r%d <==\nconverged: r%[1]d\n", n)
	}
	command, stderr := explainRoles(t, explainEach(func(key string) string { return "converged: " + key + "\n" }), "")

	out, err := command.Output()

	if err != nil || string(out) != want.String() || stderr.Len() > 0 {
		t.Errorf("got the error %v, the messages %q and the output %.200q, want each Role", err, stderr, out)
	}
}

// A server resets the connection if it closes it with unread data, so the leader must receive no body.
func TestOlderControllerIsNamedAndGetsNoBody(t *testing.T) {
	unread := make(chan int64, 1)
	command, stderr := explainRoles(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		connection, stream, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer connection.Close()
		fmt.Fprint(connection, "HTTP/1.1 405 Method Not Allowed\r\nConnection: close\r\nContent-Length: 0\r\n\r\n")
		size, _ := io.Copy(io.Discard, stream) // ends when the plugin closes the connection
		unread <- size
	}), "")

	err := command.Run()

	const want = "r1 and 999 more: the controller is older than this plugin: upgrade the controller"
	if command.ProcessState.ExitCode() != exitUnknown || !strings.Contains(stderr.String(), want) {
		t.Fatalf("got %v and the messages %.400q, want the exit code 2 and %q", err, stderr, want)
	}
	if got := <-unread; got > 0 {
		t.Errorf("the leader got a body of %d bytes, want none", got)
	}
}

// The leader never sends the last explanation, so the test also shows that the output is streamed.
func TestExplainEndsQuietlyWhenItIsStopped(t *testing.T) {
	for _, how := range []string{"interrupt", "closed pipe"} {
		t.Run(how, func(t *testing.T) {
			stopped := make(chan struct{})
			command, stderr := explainRoles(t, explainEach(func(key string) string {
				if key == "r2" && how == "closed pipe" {
					<-stopped
				} else if key == "r2" || key == "r1000" {
					<-t.Context().Done()
				}
				return "converged: " + key + "\n"
			}), "")
			stdout, err := command.StdoutPipe()
			if err != nil {
				t.Fatal(err)
			}
			if err := command.Start(); err != nil {
				t.Fatal(err)
			}
			if line, err := bufio.NewReader(stdout).ReadString('\n'); line != "==> r1 <==\n" {
				t.Errorf("got %q and the error %v, want the first heading", line, err)
			}

			if how == "interrupt" {
				err = command.Process.Signal(os.Interrupt)
			} else {
				err = stdout.Close()
			}
			close(stopped)

			if exit := command.Wait(); err != nil || command.ProcessState.ExitCode() != exitUnknown || stderr.Len() > 0 {
				t.Errorf("got %v, %v and the messages %.200q, want the exit code 2 and no message", err, exit, stderr)
			}
		})
	}
}

func TestRefusedPortForwardingIsTriedOnce(t *testing.T) {
	command, stderr := explainRoles(t, http.NotFoundHandler(), `case "$1" in port-forward) echo refused >&2; exit 1;; esac`)

	out, _ := command.Output() // the messages are checked instead

	got := stderr.String()
	if strings.Count(got, "refused") != 1 || strings.Count(got, "\n") != 2 || !strings.Contains(got, "r1 and 999 more: cannot forward") {
		t.Errorf("got the messages %.400q, want one attempt and one error", got)
	}
	if got := strings.Count(string(out), "its status has no Ready condition"); got != 1000 {
		t.Errorf("got the status of %d objects, want 1000", got)
	}
}

func TestShardsOfOneLeaderShareARequestWithTheVersions(t *testing.T) {
	requests := make(chan []subject, 10)
	leader := func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // the comparison fails after an error
		var subjects []subject
		if json.Unmarshal(body, &subjects) == nil {
			requests <- subjects
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		explainEach(func(string) string { return "converged: \n" })(w, r)
	}
	const role = `{"apiVersion": "rbac/v1", "kind": "Role", "status": {"selector": %s},
		"metadata": {"namespace": "prod", "name": %q, "resourceVersion": "7", "labels": {"steadwatch.tejo.dev/shard": %[2]q}}}`
	list := `{"kind": "List", "items": [` + fmt.Sprintf(role, `"app=a"`, "a") + "," + fmt.Sprintf(role, "{}", "b") + "]}"
	command, stderr := explainRoles(t, http.HandlerFunc(leader), `case "$*" in get*roles*) echo '`+list+`'; exit;; esac`)

	if err := command.Run(); err != nil || len(requests) != 1 {
		t.Fatalf("got the error %v, the messages %q and %d requests, want one", err, stderr, len(requests))
	}
	if got, want := <-requests, []subject{{"prod", "a", "7", true}, {"prod", "b", "7", false}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
