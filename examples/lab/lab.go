package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	appsclient "k8s.io/client-go/kubernetes/typed/apps/v1"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
)

// The names of the objects that exist at the start of each part.
const (
	web      = "web"
	firstPod = "web-0"
)

// The example controllers. Each has a directory of this name in examples.
const (
	plain    = "byhand-plain"
	hardened = "byhand-hardened"
)

// lab runs the experiments on the example controllers. It changes objects as a user would, and
// injects faults between the controller and the API server.
type lab struct {
	control   *controlplane.ControlPlane
	bin       string // the directory with the compiled controllers
	namespace string // created by run
	out       io.Writer
	// patience returns how long to wait for byhand-plain's next line before concluding that none
	// will come.
	patience func() time.Duration

	client kubernetes.Interface // bypasses the proxy

	// Each part gets a new proxy and a new process.
	proxy      *faultproxy.Proxy
	controller *process
}

// run runs the parts in order, and stops at the first part that fails. If only is not 0, it runs
// only the part with that number.
func (l *lab) run(ctx context.Context, only int) error {
	l.client = kubernetes.NewForConfigOrDie(l.control.Config())
	namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: l.namespace}}
	if _, err := l.client.CoreV1().Namespaces().Create(ctx, namespace, metav1.CreateOptions{}); err != nil {
		return err
	}
	for i, p := range l.parts() {
		if only != 0 && only != i+1 {
			continue
		}
		fmt.Fprintf(l.out, "\n=== Part %d: %s\n", i+1, p.title)
		if err := l.runPart(ctx, p); err != nil {
			return err
		}
		fmt.Fprintln(l.out, "PASSED")
	}
	fmt.Fprintln(l.out, "\nAll parts passed. docs/tutorials/pipeline.md explains this output, starting with part 1.")
	fmt.Fprintln(l.out, "In the exercises on that page, you break the controller and run the lab again.")
	return nil
}

func (l *lab) runPart(ctx context.Context, p part) error {
	if err := l.deleteObjects(ctx); err != nil {
		return err
	}
	if err := l.createObjects(ctx); err != nil {
		return err
	}
	proxy, err := faultproxy.Start(l.control.Config())
	if err != nil {
		return err
	}
	defer proxy.Close()
	l.proxy = proxy
	l.controller = &process{}
	defer l.controller.stop()
	return p.play(ctx)
}

func (l *lab) say(text string) { fmt.Fprintf(l.out, "\nlab: %s\n", text) }

// start starts byhand-plain behind the proxy.
func (l *lab) start() error { return l.startProgram(plain, "-namespace", l.namespace) }

func (l *lab) startProgram(name string, flags ...string) error {
	kubeconfig := filepath.Join(l.control.Dir(), l.namespace+".kubeconfig")
	if err := l.control.WriteKubeconfig(kubeconfig, l.proxy.Config()); err != nil {
		return err
	}
	return l.controller.start(filepath.Join(l.bin, name), append(flags, "-kubeconfig", kubeconfig)...)
}

// startQuietly starts byhand-plain and waits until it is idle. It prints byhand-plain's output only
// if the start fails.
//
// It delays the list of ReplicaSets until the Pods have arrived, so that byhand-plain starts
// correctly even if it does not wait for its caches. Only the part slowList is meant to detect that
// mistake.
func (l *lab) startQuietly(ctx context.Context) error {
	release := l.holdLists("replicasets")
	if err := l.start(); err != nil {
		return err
	}
	var hidden strings.Builder
	err := l.controller.await(ctx, &hidden, l.patience, enqueues, watches)
	if err == nil {
		release()
		err = l.controller.await(ctx, &hidden, l.patience, nothingToWrite, watches)
	}
	if err != nil {
		fmt.Fprint(l.out, hidden.String())
	}
	return err
}

// await shows the controller's output up to the next line that contains text.
func (l *lab) await(ctx context.Context, text string) error {
	return l.controller.await(ctx, l.out, l.patience, text)
}

// awaitConverged shows byhand-plain's output until byhand-plain has read the given number of
// replicas from the spec, and then reports that it has nothing to write.
func (l *lab) awaitConverged(ctx context.Context, replicas int) error {
	if err := l.await(ctx, fmt.Sprintf("%s=%d", reconcileReads, replicas)); err != nil {
		return err
	}
	return l.await(ctx, nothingToWrite)
}

// followFor shows the controller's output for a while.
func (l *lab) followFor(ctx context.Context, duration time.Duration) error {
	for end := time.Now().Add(duration); time.Now().Before(end); {
		if _, err := l.controller.copyLine(ctx, l.out, time.Until(end)); err != nil && !errors.Is(err, errSilent) {
			return err
		}
	}
	return nil
}

// holdLists delays byhand-plain's lists of a resource until release is called.
func (l *lab) holdLists(resource string) (release func()) {
	isList := func(r *http.Request) bool { return r.Method == http.MethodGet && !faultproxy.IsWatch(r) }
	return l.proxy.Add(faultproxy.Rule{URL: "/" + resource, Match: isList, Freeze: true})
}

// expectReplicas lets byhand-plain finish, and then checks the number of Pods and web's status on
// the API server.
func (l *lab) expectReplicas(ctx context.Context, want int) error {
	if err := l.awaitConverged(ctx, want); errors.Is(err, errSilent) {
		l.say("byhand-plain has fallen silent.")
	} else if err != nil {
		return err
	}
	pods, err := l.pods().List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	rs, err := l.replicaSets().Get(ctx, web, metav1.GetOptions{})
	if err != nil {
		return err
	}
	if got := len(pods.Items); got != want {
		return fmt.Errorf("the API server has pods=%d, want %d", got, want)
	}
	if got := int(rs.Status.Replicas); got != want {
		return fmt.Errorf("the API server has status.replicas=%d, want %d", got, want)
	}
	l.say(fmt.Sprintf("The API server has status.replicas=%d pods=%d.", rs.Status.Replicas, len(pods.Items)))
	return nil
}

func (l *lab) replicaSets() appsclient.ReplicaSetInterface {
	return l.client.AppsV1().ReplicaSets(l.namespace)
}

func (l *lab) pods() coreclient.PodInterface { return l.client.CoreV1().Pods(l.namespace) }

func (l *lab) scale(ctx context.Context, replicas int) error {
	return l.patch(ctx, fmt.Sprintf(`{"spec": {"replicas": %d}}`, replicas))
}

func (l *lab) patch(ctx context.Context, patch string) error {
	_, err := l.replicaSets().Patch(ctx, web, types.MergePatchType, []byte(patch), metav1.PatchOptions{})
	return err
}

func (l *lab) deleteObjects(ctx context.Context) error {
	return errors.Join(
		l.replicaSets().DeleteCollection(ctx, metav1.DeleteOptions{}, metav1.ListOptions{}),
		l.pods().DeleteCollection(ctx, metav1.DeleteOptions{}, metav1.ListOptions{}))
}

// createObjects creates the ReplicaSet web in its converged state, with one Pod and a status that
// counts the Pod.
func (l *lab) createObjects(ctx context.Context) error {
	labels := map[string]string{"app": web}
	podSpec := corev1.PodSpec{Containers: []corev1.Container{{Name: "nginx", Image: "nginx"}}}
	rs, err := l.replicaSets().Create(ctx, &appsv1.ReplicaSet{
		ObjectMeta: metav1.ObjectMeta{Name: web},
		Spec: appsv1.ReplicaSetSpec{
			Replicas: new(int32(1)),
			Selector: &metav1.LabelSelector{MatchLabels: labels},
			Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: podSpec},
		},
	}, metav1.CreateOptions{})
	if err != nil {
		return err
	}
	owner := metav1.NewControllerRef(rs, appsv1.SchemeGroupVersion.WithKind("ReplicaSet"))
	_, err = l.pods().Create(ctx, &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: firstPod, Labels: labels, OwnerReferences: []metav1.OwnerReference{*owner}},
		Spec:       podSpec,
	}, metav1.CreateOptions{})
	if err != nil {
		return err
	}
	rs.Status.Replicas = 1
	_, err = l.replicaSets().UpdateStatus(ctx, rs, metav1.UpdateOptions{})
	return err
}
