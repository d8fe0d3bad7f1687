package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
)

const backupsPath = "/apis/example.com/v1/namespaces/NS/backups/"

func (c jobCluster) waitForReason(backup, want string) {
	c.t.Helper()
	poll.Eventually(c.t, "the Backup "+backup, func() error {
		if reason, message := readiness(c.backup(backup)); reason != want {
			return fmt.Errorf("got the reason %q (%s), want %q", reason, message, want)
		}
		return nil
	})
}

// deleteJob returns when the Job is gone, which needs the removal of its finalizer.
func (c jobCluster) deleteJob(name string) {
	c.t.Helper()
	c.delete(jobPath + name + "?propagationPolicy=Background")
	c.waitFor(jobPath+name, notFound)
}

func (c jobCluster) expectJobs(want int) {
	c.t.Helper()
	if got := len(c.jobs()); got != want {
		c.t.Fatalf("got %d Jobs, want %d", got, want)
	}
}

func TestRestoredBackupStartsNoJob(t *testing.T) {
	c := install(t, plane.ForTest(t)).forJobs(t)
	c.start()
	job := c.createBackup(metav1.ObjectMeta{Name: "db"}).JobName()
	c.waitForReason("db", "Running")
	running := c.backup("db")
	c.patch(jobPath+job+"/status", jobComplete)
	c.waitForReason("db", "Completed")
	finished := c.backup("db")
	c.deleteJob(job)

	t.Log("The Backup is restored without its status.")
	c.delete(backupsPath + "db")
	c.createBackup(finished.ObjectMeta)
	c.waitForReason("db", "AlreadyStarted")

	t.Log("A restored status that says Running is corrected, and a restored result stays.")
	c.setStatus("db", running.Status)
	c.waitForReason("db", "AlreadyStarted")
	c.setStatus("db", finished.Status)

	t.Log("A copy under another name runs.")
	c.createBackup(metav1.ObjectMeta{Name: "copy", Annotations: finished.Annotations})
	c.waitForReason("copy", "Running")
	c.waitForReason("db", "Completed")
	c.expectJobs(1)

	t.Log("Without its annotation, the Backup runs again.")
	c.delete(backupsPath + "db")
	c.createBackup(metav1.ObjectMeta{Name: "db"})
	c.waitForReason("db", "Running")
	c.expectJobs(2)
}

func TestBackupFollowsAJobThatIsHeldUp(t *testing.T) {
	c := install(t, plane.ForTest(t)).forJobs(t)
	p := c.start()
	job := c.createBackup(metav1.ObjectMeta{Name: "db"}).JobName()
	c.waitForReason("db", "Running")
	waitForAlertSeries := func(reason string) {
		t.Helper()
		c.waitForReason("db", reason)
		p.waitFor(p.MetricsAddress+"/metrics", `\nsteadwatch_objects_not_ready\{[^}]*reason="`+reason+`"[^}]*\} 1`)
	}

	c.patch(jobPath+job, `{"spec": {"suspend": true}}`)
	waitForAlertSeries("JobSuspended")
	c.patch(jobPath+job, `{"spec": {"suspend": false}}`)
	c.waitForReason("db", "Running")

	for _, value := range []string{`null`, `""`} {
		c.patch(jobPath+job, `{"metadata": {"labels": {"example.com/backup": `+value+`}}}`)
		c.waitFor(jobPath+job, `"example.com/backup":"db"`)
	}

	c.patch(jobPath+job+"/status", jobFailing)
	waitForAlertSeries("JobFailing")
	c.patch(jobPath+job+"/status", jobFailed)
	c.waitForReason("db", "DeadlineExceeded")
	c.deleteJob(job)
}

func TestBackupsOfTheFormerRecipeAreTakenOver(t *testing.T) {
	installed := install(t, plane.ForTest(t))
	for name, stored := range map[string]status.State{
		"created":  {},
		"running":  status.Running("Running", "the Job has not finished yet"),
		"finished": status.Succeeded("Completed", "the Job has succeeded"),
	} {
		t.Run(name, func(t *testing.T) {
			c := installed.forJobs(t)
			o := c.newOperator(c.proxy.Config(), "", clients.setUpBackup)
			job := c.startWithFormerRecipe(c.createBackup(metav1.ObjectMeta{Name: "db"}), stored).Name
			if !stored.IsReady() {
				must(t, o.reconcileCurrent("db"))
				c.waitForReason("db", "Running")
			}
			c.patch(jobPath+job+"/status", jobComplete)
			must(t, o.reconcileCurrent("db"))
			c.waitForReason("db", "Completed")
			c.deleteJob(job)

			saved := c.backup("db")
			c.delete(backupsPath + "db")
			c.createBackup(saved.ObjectMeta)
			must(t, o.reconcileCurrent("db"))
			c.expectJobs(0)
		})
	}
}

func TestBackupShowsAMissingPermission(t *testing.T) {
	installed := install(t, plane.ForTest(t))
	needed := []string{"get backups", "patch backups", "create jobs", "patch jobs"}
	for _, missing := range needed {
		t.Run(missing, func(t *testing.T) {
			c := installed.forJobs(t)
			grant := func(permission string) {
				verb, resource, _ := strings.Cut(permission, " ")
				objectMeta := metav1.ObjectMeta{GenerateName: verb}
				role, err := c.kube.RbacV1().Roles(c.namespace).Create(t.Context(), &rbacv1.Role{
					ObjectMeta: objectMeta,
					Rules:      []rbacv1.PolicyRule{{APIGroups: []string{"*"}, Resources: []string{resource}, Verbs: []string{verb}}},
				}, metav1.CreateOptions{})
				must(t, err)
				_, err = c.kube.RbacV1().RoleBindings(c.namespace).Create(t.Context(), &rbacv1.RoleBinding{
					ObjectMeta: objectMeta,
					RoleRef:    rbacv1.RoleRef{Kind: "Role", Name: role.Name},
					Subjects:   []rbacv1.Subject{{Kind: "User", Name: "operator"}},
				}, metav1.CreateOptions{})
				must(t, err)
			}
			for _, permission := range slices.Concat(needed, []string{"update backups/status", "update backups/finalizers"}) {
				if permission != missing {
					grant(permission)
				}
			}
			config := c.Config()
			config.Impersonate.UserName = "operator"
			o := c.newOperator(config, "", clients.setUpBackup)
			c.createBackup(metav1.ObjectMeta{Name: "db"})
			waitFor := func(wantReason, wantText string) {
				poll.Eventually(t, "the status", func() error { // a new role takes a moment
					_ = o.reconcileCurrent("db") // the status has the error
					if reason, message := readiness(c.backup("db")); reason != wantReason || !strings.Contains(message, wantText) {
						return fmt.Errorf("got %s (%s), want %s with %q", reason, message, wantReason, wantText)
					}
					return nil
				})
			}

			verb, resource, _ := strings.Cut(missing, " ")
			waitFor("PermissionDenied", fmt.Sprintf("cannot %s resource %q", verb, resource))
			grant(missing)
			waitFor("Running", "")
			c.expectJobs(1)
		})
	}
}
