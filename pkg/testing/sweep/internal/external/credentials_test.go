package external

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
)

func TestCredentialsAreRecognized(t *testing.T) {
	var c credentials
	c.addValues(url.Values{"api_key": {"in a+query"}, "name": {"shop"}})
	c.addMessage(http.Header{"Authorization": {"Basic bWU6aW4tYmFzaWM="}, "Cookie": {"a=in-cookie; b=c"}, "X-Api-Key": {"in-header"}},
		[]byte(`{"users": [{"masterPassword": "in \"JSON\""}], "dsn": "postgres://me:in-url@host", "tags": [{"key": "owner"}]}`))
	c.addMessage(http.Header{"Content-Type": {"application/x-www-form-urlencoded"}}, []byte("client_secret=in-form&size=large"))
	c.addMessage(http.Header{"Set-Cookie": {"a=in-new-cookie; Path=/"}}, nil)
	c.addMessage(nil, []byte(`{"message": "auth failed"}`))
	digest := strings.Repeat("0f", 32)
	for _, text := range []string{
		"*3\r\n$4\r\nauth\r\n$2\r\nme\r\n$7\r\nin-auth\r\n*1\r\n$4\r\nPING\r\n", "AUTH in-inline\r\n",
		"*4\r\n$3\r\nACL\r\n$7\r\nSETUSER\r\n$4\r\nshop\r\n$7\r\n>in-acl\r\n", "user shop on #" + digest,
		"Q\x00\x00\x00Ccreate role shop password 'in SQL'\x00", "p\x00\x00\x00\x0din-login\x00",
		"ALTER USER shop IDENTIFIED BY 'in MySQL'", "shop SCRAM-SHA-256$4096:in-verifier",
	} {
		c.addCall(text)
	}

	for _, text := range []string{
		"in-auth", "in-inline", "in-acl", digest, "in SQL", "in-login", "in MySQL", "SCRAM-SHA-256$4096:in-verifier",
		"in a+query", "in+a%2Bquery", "bWU6aW4tYmFzaWM=", "in-basic", "in-cookie", "in-new-cookie",
		"in-header", `in "JSON"`, "in-url", "in-form",
	} {
		if !slices.Contains(c.list(), text) {
			t.Errorf("got %q, want %q among them", c.list(), text)
		}
	}
	for _, text := range []string{"shop", "large", "owner", "PING", "failed"} {
		if slices.Contains(c.list(), text) {
			t.Errorf("got the credential %q, want it readable", text)
		}
	}
}

func BenchmarkCredentialsInALargeBody(b *testing.B) {
	body := []byte(`{"archive": "` + strings.Repeat("eHl6MDEyMyBxcnM+", 1<<16) + `"}`)
	b.SetBytes(int64(len(body)))
	for b.Loop() {
		new(credentials).addMessage(nil, body)
	}
}
