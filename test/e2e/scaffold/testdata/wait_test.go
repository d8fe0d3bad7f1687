package main

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/testing/controllertest"
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"

	api "github.com/acme/shop/pkg/apis/shop/v1alpha1"
	"github.com/acme/shop/pkg/generated/clientset/versioned"
)

func getWebsite(t *testing.T, cluster *controlplane.ControlPlane) *api.Website {
	t.Helper()
	website, err := versioned.NewForConfigOrDie(cluster.Config()).ShopV1alpha1().Websites("default").Get(t.Context(), "a", metav1.GetOptions{})
	must(t, err)
	return website
}

// waitForCondition waits until a condition of the Website is True for its latest spec, and its message contains message.
func waitForCondition(t *testing.T, cluster *controlplane.ControlPlane, conditionType, reason, message string) {
	t.Helper()
	poll.Eventually(t, "the condition "+conditionType, func() error {
		website := getWebsite(t, cluster)
		got := meta.FindStatusCondition(website.Status.Conditions, conditionType)
		if got == nil || got.ObservedGeneration != website.Generation || got.Status != metav1.ConditionTrue ||
			got.Reason != reason || !strings.Contains(got.Message, message) {
			return fmt.Errorf("got %+v, want it True with the reason %s and %q", website.Status.Conditions, reason, message)
		}
		return nil
	})
}

// waitForExplanation waits until the explanation of the Website contains want, and returns the explanation.
func waitForExplanation(t *testing.T, process *controllertest.Process, want string) (got string) {
	t.Helper()
	poll.Eventually(t, "the explanation", func() error {
		response, err := http.Get("http://" + process.DebugAddress + "/debug/explain?kind=website&key=default/a")
		if err != nil {
			return err
		}
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		if got = string(body); !strings.Contains(got, want) {
			return fmt.Errorf("got %s and the error %v, want %q", got, err, want)
		}
		return nil
	})
	return got
}
