package sweep_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/testing/sweep"
)

// valkeyPool is a client with two connections, which it uses in turn. Like a real driver, it
// repeats a call once if the connection breaks.
type valkeyPool struct {
	ctx         context.Context
	connections [2]*valkeyConnection
	turn        int
}

type valkeyConnection struct {
	net.Conn
	reader *bufio.Reader
}

// pipeline sends the commands at once, and then reads their answers.
func (c *valkeyConnection) pipeline(commands ...string) error {
	var message string
	for _, command := range commands {
		message += fmt.Sprintf("*%d\r\n", len(strings.Fields(command)))
		for word := range strings.FieldsSeq(command) {
			message += fmt.Sprintf("$%d\r\n%s\r\n", len(word), word)
		}
	}
	_, err := c.Write([]byte(message))
	for answers := len(commands); answers > 0 && err == nil; answers-- {
		var line string
		switch line, err = c.reader.ReadString('\n'); {
		case strings.HasPrefix(line, "-"):
			return errors.New(line)
		case strings.HasPrefix(line, "*"):
			answers += int(line[1] - '0')
		}
	}
	return err
}

// send sends several pipelines on one connection. Like a careless client, it quotes the password
// in its errors.
func (p *valkeyPool) send(pipelines ...[]string) (err error) {
	p.turn = 1 - p.turn
	for range 2 {
		if err = p.try(pipelines); err == nil {
			return nil
		}
		p.connections[p.turn] = nil
	}
	return fmt.Errorf("with the password %s: %w", apiToken, err)
}

func (p *valkeyPool) try(pipelines [][]string) error {
	if p.connections[p.turn] == nil {
		conn, err := new(net.Dialer).DialContext(p.ctx, "tcp", sweep.Expand(p.ctx, proxyAddress))
		if err != nil {
			return err
		}
		context.AfterFunc(p.ctx, func() { _ = conn.Close() })
		p.connections[p.turn] = &valkeyConnection{conn, bufio.NewReader(conn)}
		pipelines = append([][]string{{"AUTH " + apiToken}}, pipelines...)
	}
	for _, commands := range pipelines {
		if err := p.connections[p.turn].pipeline(commands...); err != nil {
			return err
		}
	}
	return nil
}

// onValkey returns a scenario whose operator keeps two keys in a real Valkey. It ignores the error
// of the given command, which is DEL, EXEC or empty.
func onValkey(ignored string) newScenario {
	controller := newToy(func(c *toy) reconcileFunc {
		pool := &valkeyPool{ctx: c.ctx}
		send := func(command string, pipelines ...[]string) error {
			err := pool.send(pipelines...)
			if err != nil && command == ignored {
				klog.FromContext(c.ctx).Error(err, "Ignoring an error")
				return nil
			}
			return err
		}
		return func(*corev1.ConfigMap) error {
			m, err := c.configMaps.Get(c.ctx, "shop", metav1.GetOptions{})
			switch {
			case err != nil:
				return unless(apierrors.IsNotFound, err)
			case m.DeletionTimestamp != nil:
				err = send("DEL", []string{"DEL shop-a", "DEL shop-b"})
				m.Finalizers = nil
			case len(m.Finalizers) == 0:
				m.Finalizers = []string{databaseFinalizer}
			case m.Annotations == nil:
				err = send("EXEC", []string{"MULTI", "SET shop-a 1", "SET shop-b 1"}, []string{"EXEC"})
				m.Annotations = map[string]string{"created": "true"}
			default:
				return send("PING", []string{"PING"})
			}
			if err != nil {
				return err
			}
			return c.update(m)
		}
	})
	return func(t *testing.T) sweep.Scenario {
		if _, err := exec.LookPath("valkey-server"); err != nil {
			t.Skip("needs valkey-server")
		}
		const state = `keys=$(valkey-cli -e -p $PORT1 -a ` + apiToken + ` keys '*')
			echo "{\"keys\": [$(echo "$keys" | sort | sed -n 's/..*/{"name": "&"}/p' | paste -sd, -)]}"`
		s := operator{}.scenario("shop")
		s.Controller = controller
		server := []string{"valkey-server", "--bind", "127.0.0.1", "--port", "$PORT1", "--save", "", "--requirepass", apiToken}
		s.Actor = sweep.Program{Command: server}.Run
		s.External = &sweep.External{Listen: proxyAddress, URL: "tcp://" + fakeAddress, StateCommand: []string{"sh", "-ec", state}}
		return s
	}
}

// The repeated calls and their slow reads of the state together take longer than Settle.
func TestSlowStateIsNoIdleTime(t *testing.T) {
	t.Parallel()
	s := onValkey("")(t)
	s.Steps = []sweep.Step{{Apply: spec("")}}
	s.External.StateCommand[2] = "sleep 0.5; " + s.External.StateCommand[2]
	s.Controller = toyOf(func(c *toy, _ *corev1.ConfigMap) error {
		return (&valkeyPool{ctx: c.ctx}).send(append(slices.Repeat([][]string{{"PING"}}, 8), []string{"SET a 1"})...)
	})
	s.ControlPlane, s.Baselines, s.Settle = plane.ForTest(t), 2, time.Second
	report, err := sweep.Run(t.Context(), s, sweep.Options{Only: regexp.MustCompile("misspelled")})
	expect(t, report, err, "runs matches the selection")
}

func TestTCPCallsThatFail(t *testing.T) {
	t.Parallel()
	t.Run("TLS", func(t *testing.T) {
		t.Parallel()
		s := onValkey("")(t)
		s.Controller = func(ctx context.Context, _ *rest.Config) error {
			_, _ = new(tls.Dialer).DialContext(ctx, "tcp", sweep.Expand(ctx, proxyAddress)) // the sweep fails the run
			<-ctx.Done()
			return nil
		}
		report, err := sweepQuickly(t, s, "")
		expect(t, report, err, "error: external: the controller uses TLS")
	})
	t.Run("error of the server", func(t *testing.T) {
		t.Parallel()
		s := onValkey("")(t)
		s.Controller = func(ctx context.Context, _ *rest.Config) error {
			pool := &valkeyPool{ctx: ctx}
			return errors.Join(pool.send([]string{"set a"}), pool.send([]string{"HUNTER"}))
		}
		report, err := sweepQuickly(t, s, "")
		got := expect(t, report, err, "rejected external TCP SET (2 times)", "rejected external TCP call 3 (2 times)", " <hidden>: -ERR")
		if strings.Contains(got, apiToken) {
			t.Error("got a credential")
		}
	})
}
