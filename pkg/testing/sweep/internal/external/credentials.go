package external

import (
	"crypto/sha256"
	"encoding/json"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"unicode"

	"k8s.io/apimachinery/pkg/util/sets"
)

var (
	credentialName = regexp.MustCompile(`(?i)auth|cookie|credential|hash$|passw|pwd|secret|session|signature|token|.key$|^(pass|sig)$`)
	passwordInURL  = regexp.MustCompile(`://[^/:@\s]*:([^/@\s]+)@`)
	// passwordInSQL captures a password in a statement, and the hash that PostgreSQL stores.
	passwordInSQL = regexp.MustCompile(`(?i)(?:password|identified by)[ =]+e?'([^']+)'|(scram-sha-\d+\$\S+)`)
	// credentialInCall captures a password in Valkey's AUTH and ACL commands, in PostgreSQL's
	// login, and in an HTTP header.
	credentialInCall = regexp.MustCompile(
		`(?i)(?:^|\d )auth (\S+)(?: ([^*\s]\S*))?| >(\S+)|^p\x00{3}(?s:.)([^\x00]+)\x00$|authorization: \S+ (\S+)`)
	// lineBreakOfRESP matches what separates the arguments of a command to Valkey.
	lineBreakOfRESP = regexp.MustCompile(`\r\n(\$\d+\r\n)?`)
)

// credentials collects the values that the report must redact from the calls to an external system
// and from its state. It recognizes them by the name of their header, parameter or field, or by
// the words around them. The zero value is ready for use, and it is safe for concurrent use.
type credentials struct {
	mu     sync.Mutex
	values sets.Set[string]
}

func (c *credentials) add(values ...string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.values == nil {
		c.values = sets.New[string]()
	}
	c.values.Insert(values...)
}

// addValues adds the credentials among headers or parameters.
func (c *credentials) addValues(values map[string][]string) {
	for name := range values {
		// In JSON, a field named "key" is usually part of a tag.
		if name != "key" && !credentialName.MatchString(name) {
			continue
		}
		for _, value := range values[name] {
			_, afterScheme, _ := strings.Cut(value, " ")
			c.add(value, url.QueryEscape(value), afterScheme)
		}
	}
}

// addMessage adds the credentials of a request or a response.
func (c *credentials) addMessage(header http.Header, body []byte) {
	c.addValues(header)
	request := &http.Request{Header: header}
	if _, password, ok := request.BasicAuth(); ok {
		c.add(password)
	}
	for _, cookie := range request.Cookies() {
		c.add(cookie.Value)
	}
	for _, line := range header.Values("Set-Cookie") {
		if cookie, err := http.ParseSetCookie(line); err == nil {
			c.add(cookie.Value)
		}
	}
	var decoded any
	if json.Unmarshal(body, &decoded) == nil {
		c.addJSON(decoded, false)
	} else if strings.HasPrefix(header.Get("Content-Type"), "application/x-www-form-urlencoded") {
		form, _ := url.ParseQuery(string(body)) // returns the valid parameters even after an error
		c.addValues(form)
	}
}

// addJSON adds the credentials in a decoded JSON value, or all of its strings if isCredential.
func (c *credentials) addJSON(value any, isCredential bool) {
	switch value := value.(type) {
	case string:
		if isCredential {
			c.add(value)
		}
		c.addText(value)
	case []any:
		for _, item := range value {
			c.addJSON(item, isCredential)
		}
	case map[string]any:
		for name, field := range value {
			c.addJSON(field, isCredential || credentialName.MatchString(name))
		}
	}
}

// addCall adds the credentials in a TCP call.
func (c *credentials) addCall(message string) {
	message = lineBreakOfRESP.ReplaceAllString(message, " ")
	c.addText(message)
	c.addMatches(credentialInCall, message)
}

// addText adds the passwords in URLs and in SQL, and the words that look like a SHA-256. It must
// be fast, because text can have many megabytes and the controller waits for it.
func (c *credentials) addText(text string) {
	c.addMatches(passwordInURL, text)
	// An expression without a literal prefix is slow, so look for its keywords first.
	lower := strings.ToLower(text)
	if strings.Contains(lower, "password") || strings.Contains(lower, "identified by") || strings.Contains(lower, "scram-sha-") {
		c.addMatches(passwordInSQL, text)
	}
	for word := range strings.FieldsFuncSeq(text, func(r rune) bool { return !unicode.Is(unicode.ASCII_Hex_Digit, r) }) {
		if len(word) == 2*sha256.Size {
			c.add(word)
		}
	}
}

func (c *credentials) addMatches(expression *regexp.Regexp, text string) {
	for _, match := range expression.FindAllStringSubmatch(text, -1) {
		c.add(match[1:]...)
	}
}

func (c *credentials) list() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.values.UnsortedList()
}
