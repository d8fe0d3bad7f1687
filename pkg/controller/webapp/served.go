package webapp

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
	"github.com/steadwatch/steadwatch/pkg/internal/podstatus"
)

// Available pods are not enough for Ready. Kubernetes gives a port of the Service an endpoint only
// in a pod that declares the name of its target, and sends the requests to the first container with
// that name. This file checks both.

const (
	reasonPortNotDeclared = "PortNotDeclared"
	reasonPortShadowed    = "PortShadowed"
)

// checkPorts returns the State to report if a port of the Service is not served by the container
// that the spec names. Otherwise it returns the zero State. d has the current pod template.
//
// It lists the pods only if the template lacks the name of a target, which a sidecar that a webhook
// injects can declare. It does so once for each version of d, because a new pod changes d's status.
func (c *Controller) checkPorts(
	ctx context.Context, app *v1alpha1.WebApp, ports resolvedPorts, d *appsv1.Deployment,
) (status.State, error) {
	if state := shadowedPortState(ports, d); state != (status.State{}) {
		return state, nil
	}
	key := cache.MetaObjectToName(app)
	isUndeclared := func(port servicePort) bool { return port.targetsName() && port.container == "" }
	needsPods := slices.ContainsFunc(ports.service, isUndeclared) && d.Status.AvailableReplicas > 0
	if !needsPods || status.FromDeployment(d).Reason() != reasonAvailable {
		c.portChecks.forget(key)
		return status.State{}, nil
	}

	version := checkedVersion{owner: app.UID, generation: app.Generation, deployment: d.ResourceVersion}
	if state, found := c.portChecks.get(key, version); found {
		return state, nil
	}
	ctx, cancel := context.WithTimeout(ctx, podListTimeout)
	defer cancel()
	pods, err := podstatus.ReadyPods(ctx, c.kube.CoreV1().RESTClient(), app.Namespace, selector(app.Name).String())
	if err != nil {
		return status.State{}, err
	}
	if len(pods) == 0 {
		// The Deployment's status can miss a short dip, so retry instead of waiting for its event.
		return status.State{}, errors.New("check the ports: the Deployment is available, but none of its pods is ready")
	}
	state := undeclaredPortState(ports, pods)
	c.portChecks.set(key, version, state)
	return state, nil
}

// shadowedPortState returns Degraded if another writer has given the name of a target to a port of
// an earlier container in d. That container then gets the requests, for example those for a proxy.
func shadowedPortState(ports resolvedPorts, d *appsv1.Deployment) status.State {
	containers := runningContainers(d.Spec.Template.Spec)
	for _, port := range ports.service {
		if actual := port.servedBy(containers); port.targetsName() && port.container != "" && actual != "" && actual != port.container {
			return status.Degraded(reasonPortShadowed, fmt.Sprintf(
				"port %d of the Service leads to the container %s instead of %s, because another writer has given it a port named %q. "+
					"Remove or rename that port: kubectl edit deployment/%s -n %s",
				port.Port, actual, port.container, port.TargetPort.StrVal, d.Name, d.Namespace))
		}
	}
	return status.State{}
}

// shadowingPorts returns the part of pod that shadowedPortState needs, which is empty unless two
// containers declare the same name. For each such name, it keeps the port of the first container.
func shadowingPorts(pod corev1.PodSpec) (kept corev1.PodSpec) {
	if len(pod.Containers)+len(pod.InitContainers) < 2 {
		return kept
	}
	const maxNames = 64 // a Service of a WebApp has no more targets
	first := map[corev1.ContainerPort]string{}
	for _, container := range runningContainers(pod) {
		for _, port := range container.Ports {
			name := corev1.ContainerPort{Name: port.Name, Protocol: port.Protocol}
			switch owner, isRepeated := first[name]; {
			case port.Name == "":
			case !isRepeated:
				first[name] = container.Name
			case len(kept.Containers) < maxNames:
				kept.Containers = append(kept.Containers, corev1.Container{Name: owner, Ports: []corev1.ContainerPort{name}})
			}
		}
	}
	return kept
}

// undeclaredPortState returns the State to report unless each of the ready pods declares each named
// target.
func undeclaredPortState(ports resolvedPorts, pods []corev1.Pod) status.State {
	for _, pod := range pods {
		containers := runningContainers(pod.Spec)
		for _, port := range ports.service {
			if port.targetsName() && port.servedBy(containers) == "" {
				return status.Degraded(reasonPortNotDeclared, fmt.Sprintf(
					"port %d of the Service has no endpoint in the pod %s, because no container declares a %s port named %q. "+
						"Correct the targetPort, add the name to a container's ports, or replace a pod that lacks an injected sidecar",
					port.Port, pod.Name, withDefault(port.Protocol), port.TargetPort.StrVal))
			}
		}
	}
	return status.State{}
}

// checkedVersion identifies the spec and the version of the Deployment for which pods were listed.
type checkedVersion struct {
	owner      types.UID
	generation int64
	deployment string
}

type portCheck struct {
	version checkedVersion
	state   status.State
}

// portChecks remembers the last result of undeclaredPortState for each WebApp that needs the check,
// so that a WebApp at rest causes no request. The zero value is ready for concurrent use.
type portChecks struct {
	byKey sync.Map // maps a cache.ObjectName to a portCheck
}

func (p *portChecks) get(key cache.ObjectName, version checkedVersion) (_ status.State, found bool) {
	value, _ := p.byKey.Load(key)
	check, found := value.(portCheck)
	return check.state, found && check.version == version
}

func (p *portChecks) set(key cache.ObjectName, version checkedVersion, state status.State) {
	p.byKey.Store(key, portCheck{version: version, state: state})
}

func (p *portChecks) forget(key cache.ObjectName) { p.byKey.Delete(key) }
