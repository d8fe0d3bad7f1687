package e2e

import (
	"errors"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/testing/poll"
)

func (f *Fixture) WaitForEvent(reason string) {
	f.Helper()
	poll.Eventually(f, "the Event "+reason, func() error {
		ours := metav1.ListOptions{FieldSelector: "source=steadwatch,reason=" + reason}
		events, err := f.Kube.CoreV1().Events(f.Namespace).List(f.Context(), ours)
		f.Must(err)
		if len(events.Items) == 0 {
			return errors.New("got none, want at least one")
		}
		return nil
	})
}

// WaitForRevertEvent waits for a Warning Event with the reason Reverted whose message contains
// want. kind is the kind of the owner that the Event is about.
func (f *Fixture) WaitForRevertEvent(kind, want string) {
	f.Helper()
	poll.Eventually(f, "the Event of a revert", func() error {
		reverts := metav1.ListOptions{FieldSelector: "type=Warning,reason=Reverted,involvedObject.kind=" + kind}
		events, err := f.Kube.CoreV1().Events(f.Namespace).List(f.Context(), reverts)
		f.Must(err)
		var messages string
		for _, event := range events.Items {
			messages += event.Message + "\n"
		}
		return Contains(messages, want)
	})
}
