package v1alpha1

import (
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// Finalizer holds a deleted WebApp until its pods have been drained, for at most
// spec.drainTimeout.
const Finalizer = "platform.tejo.dev/drain"

// WebApp runs one stateless web application: a Deployment and a Service of the
// same name in the same namespace, both owned by it. Permission to create a
// WebApp is as powerful as permission to create a Deployment.
//
// +genclient
// +k8s:deepcopy-gen:interfaces=k8s.io/apimachinery/pkg/runtime.Object
// +kubebuilder:object:root=true
// +kubebuilder:resource:shortName=wa,categories={all,steadwatch}
// +kubebuilder:subresource:status
// +kubebuilder:subresource:scale:specpath=.spec.replicas,statuspath=.status.replicas,selectorpath=.status.selector
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="Replicas",type=integer,JSONPath=`.status.replicas`
// +kubebuilder:printcolumn:name="Ready-Replicas",type=integer,JSONPath=`.status.readyReplicas`
// +kubebuilder:printcolumn:name="Image",type=string,JSONPath=`.status.image`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:printcolumn:name="Message",type=string,priority=1,JSONPath=`.status.conditions[?(@.type=="Ready")].message`
// +kubebuilder:validation:XValidation:rule="size(self.metadata.name) <= 63 && self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')",message="metadata.name becomes the name of a Service: at most 63 lower-case letters, digits and '-', starting with a letter and not ending with '-'"
// +kubebuilder:validation:XValidation:rule="self.spec.?template.?metadata.?labels[?'platform.tejo.dev/webapp'].orValue(self.metadata.name) == self.metadata.name",fieldPath=".spec.template.metadata.labels",message="the label platform.tejo.dev/webapp selects the pods and is always the WebApp's name: remove it"
type WebApp struct {
	metav1.TypeMeta `json:",inline"`
	// +optional
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// +required
	Spec WebAppSpec `json:"spec"`
	// +optional
	// +kubebuilder:default={observedGeneration:-1}
	Status WebAppStatus `json:"status,omitempty"`
}

// WebAppSpec is the desired state of a WebApp.
//
// image, port and configRef are shorthands that are added to the first container
// of template: as its image, its port named "http" and its first envFrom entry.
// They never override the template: a contradiction is rejected. Without a
// template, the pod has one container, named "app".
//
// Unless a container has a readiness probe, the first one gets a TCP probe on the
// port that the Service's first TCP port targets. Each container that the Service
// targets gets a preStop hook that sleeps for 5 seconds, unless it has one or the
// grace period is no longer than that.
//
// +kubebuilder:validation:XValidation:rule="has(self.image) || self.?template.?spec.?containers[?0].?image.orValue(\"\") != \"\"",fieldPath=".image",reason="FieldValueRequired",message="set spec.image or spec.template.spec.containers[0].image"
// +kubebuilder:validation:XValidation:rule="!has(self.image) || self.?template.?spec.?containers[?0].?image.orValue(self.image) == self.image",fieldPath=".image",message="contradicts spec.template.spec.containers[0].image: remove one of the two"
// +kubebuilder:validation:XValidation:rule="!has(self.port) || !self.?template.?spec.?containers[?0].?ports.hasValue() || self.template.spec.containers[0].ports.all(p, !has(p.name) || p.name != 'http' || p.containerPort == self.port)",fieldPath=".port",message="contradicts the port named http in spec.template.spec.containers[0].ports: remove one of the two"
// +kubebuilder:validation:XValidation:rule="self.?service.?type.orValue('ClusterIP') != 'ClusterIP' || !has(self.ports) || self.ports.all(p, !has(p.nodePort))",fieldPath=".ports",message="nodePort needs spec.service.type NodePort or LoadBalancer: set that, or remove nodePort"
// +kubebuilder:validation:XValidation:rule="self.?progressDeadlineSeconds.orValue(600) > self.?minReadySeconds.orValue(0)",fieldPath=".progressDeadlineSeconds",message="progressDeadlineSeconds, which defaults to 600, must be greater than minReadySeconds"
type WebAppSpec struct {
	// image is the image of the first container, by tag or by digest. It is
	// required unless the template sets it.
	//
	// +optional
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="!self.matches('\\\\s')",message="image must not contain white space"
	Image string `json:"image,omitempty"`

	// replicas is the number of pods. If it is omitted, the Deployment keeps its
	// current number (1 when new), so that a HorizontalPodAutoscaler can target the
	// Deployment. An autoscaler that targets the WebApp needs it to be set.
	//
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=2147483647
	Replicas *int32 `json:"replicas,omitempty"`

	// configRef names a ConfigMap in the same namespace whose keys become the
	// first container's environment. A change to its content rolls the pods. While
	// it is missing, DependenciesReady is False and the Deployment is not created.
	// An existing one is still scaled, but keeps its pod template.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self == '' || self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')",message="configRef must be the name of a ConfigMap in the same namespace: lower-case letters, digits, '-' and '.'"
	ConfigRef string `json:"configRef,omitempty"`

	// port is the TCP port that the first container listens on. Unless ports is
	// set, it is also the port of the Service. It defaults to that container's port
	// named "http", then to its first TCP port, then to 8080. A targetPort "http"
	// that no container declares means this port.
	//
	// +optional
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	Port int32 `json:"port,omitempty"`

	// ports are the ports of the Service. By default it has one, named "http",
	// which exposes port.
	//
	// +optional
	// +listType=map
	// +listMapKey=port
	// +listMapKey=protocol
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:XValidation:rule="size(self) == 1 || self.all(p, has(p.name) && self.exists_one(q, has(q.name) && q.name == p.name))",message="each of several ports needs a unique name"
	Ports []ServicePort `json:"ports,omitempty"`

	// service has further settings of the Service.
	//
	// +optional
	Service *Service `json:"service,omitempty"`

	// strategy says how old pods are replaced by new ones, as in a Deployment.
	//
	// +optional
	// +kubebuilder:validation:XValidation:rule="self.?type.orValue('') != 'Recreate' || !has(self.rollingUpdate)",fieldPath=".rollingUpdate",message="rollingUpdate does not apply to the type Recreate: remove one of the two"
	Strategy *appsv1.DeploymentStrategy `json:"strategy,omitempty"`

	// minReadySeconds is how long a new pod must be ready, without a crash, before it
	// counts as available, as in a Deployment. It defaults to 0.
	//
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=2147483647
	MinReadySeconds *int32 `json:"minReadySeconds,omitempty"`

	// progressDeadlineSeconds is how long a rollout may make no progress before it is
	// reported as failed, as in a Deployment. It defaults to 600.
	//
	// +optional
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=2147483647
	ProgressDeadlineSeconds *int32 `json:"progressDeadlineSeconds,omitempty"`

	// template describes the pods, as in a Deployment. For its fields, see
	// "kubectl explain deployment.spec.template". Of its metadata, only labels and
	// annotations are used.
	//
	// Every ConfigMap that it refers to is treated like configRef, except that an
	// optional one may be missing. Secrets are not read, so a change to one does not
	// roll the pods. If the API server rejects the resulting Deployment, the status
	// says why and the running Deployment stays as it is.
	//
	// +optional
	Template *corev1.PodTemplateSpec `json:"template,omitempty"`

	// drainTimeout bounds how long a deletion waits for the pods to terminate, from
	// 0s (do not wait) to 24h. After that the WebApp is deleted, drained or not. It
	// does not extend the pods' terminationGracePeriodSeconds.
	//
	// +optional
	// +default="30s"
	// +kubebuilder:default="30s"
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:XValidation:rule="self.matches('^([0-9]{1,4}([.][0-9]{1,9})?h|[0-9]{1,6}([.][0-9]{1,9})?m|[0-9]{1,8}([.][0-9]{1,9})?(s|ms|us|ns))+$') && duration(self) <= duration('24h')",message="drainTimeout must be a duration with a unit, at most 24h, such as 30s, 5m or 1h30m (days are not a unit)"
	DrainTimeout *metav1.Duration `json:"drainTimeout,omitempty"`
}

// Service has the settings of a WebApp's Service, other than its ports.
type Service struct {
	// type is ClusterIP (the default), NodePort or LoadBalancer, as in a Service.
	//
	// +optional
	// +kubebuilder:validation:Enum=ClusterIP;NodePort;LoadBalancer
	Type corev1.ServiceType `json:"type,omitempty"`

	// labels are added to those of the Service.
	//
	// +optional
	// +kubebuilder:validation:MaxProperties=64
	// +kubebuilder:validation:XValidation:rule="self.all(key, key != 'platform.tejo.dev/webapp' && !key.startsWith('steadwatch.tejo.dev/'))",message="the controller sets the label platform.tejo.dev/webapp and those of steadwatch.tejo.dev: remove them"
	Labels map[string]string `json:"labels,omitempty"`

	// annotations are added to those of the Service.
	//
	// +optional
	// +kubebuilder:validation:MaxProperties=128
	// +kubebuilder:validation:XValidation:rule="self.all(key, !key.startsWith('steadwatch.tejo.dev/'))",message="the controller sets the annotations of steadwatch.tejo.dev: remove them"
	Annotations map[string]string `json:"annotations,omitempty"`
}

// ServicePort is one port of a WebApp's Service.
type ServicePort struct {
	// name is a DNS label. It is required if there are several ports.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Name string `json:"name,omitempty"`

	// port is the port that clients connect to.
	//
	// +required
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	Port int32 `json:"port"`

	// targetPort is the number or the name of a port of the pod. As in a Service,
	// it defaults to the number that clients connect to.
	//
	// +optional
	// +kubebuilder:validation:XIntOrString
	// +kubebuilder:validation:MaxLength=15
	TargetPort *intstr.IntOrString `json:"targetPort,omitempty"`

	// nodePort is the port on each node, if the Service's type is NodePort or
	// LoadBalancer. As in a Service, one is allocated if it is omitted.
	//
	// +optional
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	NodePort int32 `json:"nodePort,omitempty"`

	// protocol is TCP (the default), UDP or SCTP.
	//
	// +optional
	// +kubebuilder:default=TCP
	// +kubebuilder:validation:Enum=TCP;UDP;SCTP
	Protocol corev1.Protocol `json:"protocol,omitempty"`

	// appProtocol tells gateways and meshes the application protocol, for example
	// kubernetes.io/h2c.
	//
	// +optional
	// +kubebuilder:validation:MaxLength=316
	AppProtocol *string `json:"appProtocol,omitempty"`
}

// WebAppStatus is what the controller has observed.
type WebAppStatus struct {
	// observedGeneration is the metadata.generation that the rest of the status
	// was computed from. If it is lower than the current one, the status describes
	// an older spec. It is -1 until the first reconcile, so that Helm and Flux do not
	// take a new WebApp for ready.
	//
	// +optional
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`

	// replicas is the number of pods that the Deployment has, of any age.
	//
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=2147483647
	Replicas int32 `json:"replicas,omitempty"`

	// readyReplicas is the number of pods that are ready.
	//
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=2147483647
	ReadyReplicas int32 `json:"readyReplicas,omitempty"`

	// updatedReplicas is the number of pods that run the current template.
	//
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=2147483647
	UpdatedReplicas int32 `json:"updatedReplicas,omitempty"`

	// image is the image of the first container, whether spec.image or the template
	// names it. While Ready is False, pods may still run an earlier one.
	//
	// +optional
	Image string `json:"image,omitempty"`

	// selector matches the pods, in the form that the scale subresource needs.
	//
	// +optional
	Selector string `json:"selector,omitempty"`

	// conditions say whether the WebApp is ready. Ready is the one to wait for:
	// all pods run what the spec asks for. While it is False, Progressing says that
	// this only needs time, and Degraded and Stalled that it needs intervention.
	// DependenciesReady says whether all required ConfigMaps exist.
	//
	// +optional
	// +listType=map
	// +listMapKey=type
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:XValidation:rule="dyn(self.lastTransitionTime) != null",message="lastTransitionTime must be a valid date-time"
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// WebAppList is a list of WebApps.
//
// +k8s:deepcopy-gen:interfaces=k8s.io/apimachinery/pkg/runtime.Object
// +kubebuilder:object:root=true
type WebAppList struct {
	metav1.TypeMeta `json:",inline"`
	// +optional
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []WebApp `json:"items"`
}
