package external

import (
	"cmp"
	"context"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	tcpMethod = "TCP"
	// longestTurn is how long a call without an answer keeps the other connections waiting. The
	// server may be waiting for one of them, for example to release a lock.
	longestTurn = time.Second
	// pauseAfterMessage is the silence that ends a message, which can arrive in several packets.
	pauseAfterMessage = 5 * time.Millisecond
)

// These expressions are matched against the result of toASCII.
var (
	unprintable = regexp.MustCompile(`[^ -~]+`)
	// command finds the only words that may name a call, because any other word can be a password.
	// PostgreSQL puts the last byte of a length directly before the word.
	command = regexp.MustCompile(`(?is)(?:^|\x00.|[^a-z])(ACL|ALTER|AUTH|BEGIN|COMMIT|CONFIG|CREATE|DEL|DELETE|DROP|EVAL|EXEC|EXISTS|` +
		`GET|GRANT|HELLO|HGET|HSET|INSERT|KEYS|MULTI|PING|REVOKE|ROLLBACK|SCAN|SELECT|SET|SHOW|UNLINK|UPDATE)\b`)
	clientHello = regexp.MustCompile(`(?s)\x16\x03[\x00-\x04]..\x01\x00..\x03[\x00-\x04]`)
	// errorAnswer matches an error of Valkey or PostgreSQL.
	errorAnswer = regexp.MustCompile(`(^|\r\n)-[A-Z]{3,} |\x00V(ERROR|FATAL)\x00`)
)

// toASCII replaces each byte above 127, so that a regular expression sees one character per byte.
func toASCII(message []byte) string {
	text := make([]byte, len(message))
	for i, b := range message {
		text[i] = min(b, 127)
	}
	return string(text)
}

// serveTCP forwards connections until the listener is closed.
func (p *proxy) serveTCP(ctx context.Context, listener net.Listener) {
	for {
		client, err := listener.Accept()
		if err != nil {
			return
		}
		go func() {
			defer client.Close()
			p.failRun(ctx, p.forwardConnection(ctx, client))
		}()
	}
}

// connection forwards one connection of an unknown protocol. Each message of the client is a call.
type connection struct {
	*proxy
	controller        Controller
	server            *net.TCPConn
	requests, answers <-chan []byte // requests is nil after the client's last message

	next       []byte // a request that arrived before the answer to the previous request
	unanswered *Call  // the latest call, until the server sends something
}

func (p *proxy) forwardConnection(ctx context.Context, client net.Conn) error {
	controller, isRunning := p.controller()
	if !isRunning {
		return nil
	}
	server, err := new(net.Dialer).DialContext(ctx, "tcp", p.client.url.Host)
	if err != nil {
		return errorf("the server does not accept a connection: %w", err)
	}
	defer server.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c := &connection{proxy: p, controller: controller, server: server.(*net.TCPConn)}
	c.requests = messagesFrom(ctx, client)
	c.answers = messagesFrom(ctx, server)
	for {
		answer, isOpen, err := c.forwardNext(ctx)
		if !isOpen || err != nil {
			return err
		}
		if _, err := client.Write(answer); err != nil {
			return nil // the client has closed the connection
		}
	}
}

// forwardNext handles the next message of either side, and returns what the client gets.
func (c *connection) forwardNext(ctx context.Context) (answer []byte, isOpen bool, _ error) {
	request := c.next
	if c.next = nil; request == nil {
		select {
		case request = <-c.requests:
		case answer, isOpen = <-c.answers:
			if !isOpen || c.unanswered == nil {
				return answer, isOpen, nil
			}
			c.mu.Lock()
			defer c.mu.Unlock()
			return c.endTurn(ctx, answer)
		case <-c.controller.Context.Done(): // a crash closes the connections of a process
			return nil, false, nil
		}
	}
	if request == nil {
		c.requests = nil
		return nil, c.server.CloseWrite() == nil, nil
	}
	return c.forwardCall(ctx, request)
}

// forwardCall sends a request to the server, and waits for the answer. No other call is forwarded
// during this turn.
func (c *connection) forwardCall(ctx context.Context, request []byte) (answer []byte, isOpen bool, _ error) {
	text := toASCII(request)
	if clientHello.MatchString(text) {
		return nil, false, errorf("the controller uses TLS, in which the sweep cannot tell calls apart: turn TLS off")
	}
	c.credentials.addCall(string(request))
	var name string
	if match := command.FindStringSubmatch(text); match != nil {
		name = strings.ToUpper(match[1])
	}
	defer c.noteCall(tcpMethod + name)()

	c.mu.Lock()
	defer c.mu.Unlock()
	text = c.config.Normalizer.Text(unprintable.ReplaceAllString(text, " "))
	call := Call{Step: c.run.Step(), method: tcpMethod, words: wordsIn(text)}
	call.path = cmp.Or(name, "call "+strconv.Itoa(c.numberOf(call)))
	if c.controller.Context.Err() != nil || !c.admit(c.controller, call) {
		return nil, false, nil
	}
	c.unanswered = &call
	_ = c.server.SetWriteDeadline(time.Now().Add(c.config.Timeout)) // a failure shows in Write
	if _, err := c.server.Write(request); err != nil {
		return nil, false, nil
	}
	for limit, requests := time.After(longestTurn), c.requests; ; {
		select {
		case answer = <-c.answers:
			if answer == nil && name != "" { // an unnamed call can be the client's goodbye
				c.run.TraceFailure("the server closes the connection after "+call.String(), "")
			}
		case c.next = <-requests:
			if c.next == nil { // the server may still answer
				requests = nil
				continue
			}
		case <-limit:
		}
		return c.endTurn(ctx, answer)
	}
}

// numberOf returns the position of a call among the distinct calls of its step, starting at 1.
func (c *connection) numberOf(call Call) int {
	ofStep := slices.DeleteFunc(slices.Clone(c.log.Calls), func(other Call) bool { return other.Step != call.Step })
	return 1 + slices.IndexFunc(append(ofStep, call), func(other Call) bool { return other.words == call.words })
}

// endTurn records what the unanswered call has changed, and returns what the client gets. answer is
// nil if the server has sent nothing yet. The caller must hold c.mu.
func (c *connection) endTurn(ctx context.Context, answer []byte) (_ []byte, isOpen bool, _ error) {
	call := *c.unanswered
	if answer != nil {
		c.unanswered = nil
	}
	if errorAnswer.MatchString(toASCII(answer)) {
		c.run.TraceFailure("rejected external "+call.String(), "")
	}
	_, isTarget, err := c.finish(ctx, call)
	isLost := c.fault.Effect == LoseAnswer && isTarget && c.controller.Inject()
	return answer, !isLost, err
}

// messagesFrom returns the messages that conn receives. The channel is closed when conn fails.
func messagesFrom(ctx context.Context, conn net.Conn) <-chan []byte {
	messages := make(chan []byte)
	go func() {
		defer close(messages)
		for buffer := make([]byte, significantBytes); ; {
			_ = conn.SetReadDeadline(time.Time{}) // a failure shows in Read
			length, err := conn.Read(buffer)
			if err != nil {
				return
			}
			for more := 0; err == nil && length < len(buffer); length += more {
				_ = conn.SetReadDeadline(time.Now().Add(pauseAfterMessage))
				more, err = conn.Read(buffer[length:])
			}
			select {
			case messages <- slices.Clone(buffer[:length]):
			case <-ctx.Done():
				return
			}
		}
	}()
	return messages
}
