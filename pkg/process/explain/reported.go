package explain

import (
	"regexp"
	"strings"
)

// slowPod matches the summaries of pkg/internal/podstatus for a pod that might only be slow to
// start. All other summaries describe a failure.
var slowPod = regexp.MustCompile(`^(not ready in phase |not started|still initializing|running, but not ready|(startup|readiness) probe )`)

// withReportedPodFailure returns d with the verdict blocked if the object is progressing, and its
// status says that one of its pods is failing. /debug/explain reaches that verdict by listing the
// pods, which the web page cannot afford for each row.
//
// The status of a WebApp describes a pod with a summary of pkg/internal/podstatus and a command. A
// tenant who forges that message changes only the verdict of their own object.
func withReportedPodFailure(d diagnosis) diagnosis {
	describesPod := d.Verdict == progressing && d.Stage == atStatus &&
		strings.Contains(d.Why, ". For more: kubectl ") && strings.Contains(d.Why, "pod ")
	if describesPod && !slowPod.MatchString(d.Why) {
		d.Verdict, d.Stage, d.Do = blocked, atPods, defaultAdvice[blocked]
	}
	return d
}
