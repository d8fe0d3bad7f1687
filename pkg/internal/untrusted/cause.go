package untrusted

import "regexp"

// rejectedObject matches the API server's message for an object that it rejects.
var rejectedObject = regexp.MustCompile(`^(\S+ "\S+" is (?:forbidden|invalid)): (.*)`)

// CauseFirst moves the cause to the front of an error message from the API server, so that the
// cause stays visible in a truncated column. For example, `pods "web" is forbidden: CAUSE` becomes
// `CAUSE (pods "web" is forbidden)`. Messages with "is invalid" are reordered in the same way, and
// all other messages are returned unchanged.
func CauseFirst(message string) string { return rejectedObject.ReplaceAllString(message, "$2 ($1)") }
