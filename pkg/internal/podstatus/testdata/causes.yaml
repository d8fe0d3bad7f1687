# Everyday reasons why a pod does not run, each with the statuses that a kubelet or the scheduler reports in turn while it
# lasts. want is the Summary for all of them, with POD for the pod's name. test/e2e/explain writes the first of each to a real
# API server.
- name: image
  want: cannot pull the image web:1 (container app of pod POD).
  failing: true
  statuses:
  - phase: Pending
    conditions: &notReady
    - {type: PodScheduled, status: "True"}
    - {type: Ready, status: "False", reason: ContainersNotReady, message: "containers with unready status: [app]"}
    containerStatuses:
    - {name: app, image: "web:1", state: {waiting: {reason: ErrImagePull, message: 'failed to resolve reference "web:1": not found'}}}
  - phase: Pending
    conditions: *notReady
    containerStatuses:
    - {name: app, image: "web:1", state: {waiting: {reason: ImagePullBackOff, message: Back-off pulling image "web:1"}}}

- name: secret-env
  want: 'secret "db" not found: CreateContainerConfigError (container app of pod POD).'
  failing: true
  statuses:
  - phase: Pending
    conditions: *notReady
    containerStatuses:
    - {name: app, state: {waiting: {reason: CreateContainerConfigError, message: secret "db" not found}}}

- name: secret-volume
  want: "not started: ContainerCreating (container app of pod POD)."
  statuses:
  - phase: Pending
    conditions: *notReady
    containerStatuses:
    - {name: app, state: {waiting: {reason: ContainerCreating}}}

- name: unschedulable
  want: "Unschedulable: Insufficient cpu, Insufficient memory (pod POD)."
  failing: true
  statuses:
  - phase: Pending
    conditions:
    - type: PodScheduled
      status: "False"
      reason: Unschedulable
      message: >-
        0/3 nodes are available: 1 Insufficient memory, 2 Insufficient cpu. preemption: 0/3 nodes are available:
        3 No preemption victims found for incoming pod.
  - phase: Pending
    conditions:
    - type: PodScheduled
      status: "False"
      reason: Unschedulable
      message: "0/5 nodes are available: 2 Insufficient cpu, 3 Insufficient memory."

- name: crash
  want: exits with code 1 (container app of pod POD).
  failing: true
  logs: app
  statuses:
  - phase: Running
    conditions: *notReady
    containerStatuses:
    - {name: app, state: &error {terminated: {reason: Error, exitCode: 1}}}
  - phase: Running
    conditions: *notReady
    containerStatuses:
    - {name: app, restartCount: 1, lastState: *error, state: {waiting: {reason: CrashLoopBackOff, message: back-off 10s restarting}}}
  - phase: Running
    conditions: *notReady
    containerStatuses:
    - {name: app, restartCount: 2, lastState: *error, state: &running {running: {startedAt: "2100-01-01T00:00:00Z"}}} # never long ago
  - phase: Running
    conditions: *notReady
    containerStatuses:
    - {name: app, restartCount: 2, lastState: *error, state: {waiting: {reason: CrashLoopBackOff, message: back-off 20s restarting}}}

- name: oom
  want: "exits with code 137: OOMKilled (container app of pod POD)."
  failing: true
  logs: app
  statuses:
  - phase: Running
    conditions: *notReady
    containerStatuses:
    - {name: app, state: &oom {terminated: {reason: OOMKilled, exitCode: 137}}}
  - phase: Running
    conditions: *notReady
    containerStatuses:
    - {name: app, restartCount: 1, lastState: *oom, state: {waiting: {reason: CrashLoopBackOff, message: back-off 10s restarting}}}

- name: init-crash
  want: exits with code 1 (init container migrate of pod POD).
  failing: true
  logs: migrate
  spec: &withInit {initContainers: [{name: migrate, image: "web:1"}], containers: [{name: app, image: "web:1"}]}
  statuses:
  - phase: Pending
    conditions: *notReady
    initContainerStatuses:
    - {name: migrate, state: *error}
    containerStatuses: &initializing
    - {name: app, state: {waiting: {reason: PodInitializing}}}
  - phase: Pending
    conditions: *notReady
    initContainerStatuses:
    - {name: migrate, restartCount: 1, lastState: *error, state: *running}
    containerStatuses: *initializing

- name: init-hang
  want: still initializing (init container migrate of pod POD).
  spec: *withInit
  statuses:
  - phase: Pending
    conditions: *notReady
    initContainerStatuses:
    - {name: migrate, state: *running}
    containerStatuses: *initializing

- name: readiness
  want: readiness probe on port 8080 does not pass (container app of pod POD).
  spec:
    initContainers: [{name: migrate, image: "web:1"}]
    containers: [{name: app, image: "web:1", readinessProbe: {tcpSocket: {port: 8080}}}]
  statuses:
  - phase: Running
    conditions: *notReady
    initContainerStatuses: &completed
    - {name: migrate, ready: true, state: {terminated: {reason: Completed, exitCode: 0}}}
    containerStatuses:
    - {name: app, state: *running}
  - phase: Running # a crash long ago is not the cause
    conditions: *notReady
    initContainerStatuses: *completed
    containerStatuses:
    - {name: app, restartCount: 1, lastState: *error, state: {running: {startedAt: "1999-01-01T00:00:00Z"}}}

- name: liveness
  want: exits with code 0, by itself or after a failed liveness or startup probe (container app of pod POD).
  failing: true
  spec: {containers: [{name: app, image: "web:1", livenessProbe: {tcpSocket: {port: 81}}}]}
  statuses:
  - phase: Running
    conditions: *notReady
    containerStatuses:
    - {name: app, restartCount: 1, lastState: &stopped {terminated: {reason: Completed, exitCode: 0}}, state: *running}
  - phase: Running
    conditions: *notReady
    containerStatuses:
    - {name: app, restartCount: 4, lastState: *stopped, state: {waiting: {reason: CrashLoopBackOff, message: back-off 40s restarting}}}

- name: exit-zero
  want: exits with code 0, but must keep running (container app of pod POD).
  failing: true
  logs: app
  statuses:
  - phase: Running
    conditions: *notReady
    containerStatuses:
    - {name: app, state: *stopped}

- name: startup
  want: startup probe on port 3000 does not pass (container app of pod POD).
  spec: &withProbes
    containers:
    - name: app
      image: "web:1"
      ports: [{name: web, containerPort: 3000}]
      startupProbe: {httpGet: {port: web, path: /up}}
      readinessProbe: {exec: {command: [check]}}
  statuses:
  - phase: Running
    conditions: *notReady
    containerStatuses:
    - {name: app, started: false, state: *running}

- name: readiness-after-startup
  want: readiness probe does not pass (container app of pod POD).
  spec: *withProbes
  statuses:
  - phase: Running
    conditions: *notReady
    containerStatuses:
    - {name: app, started: true, state: *running}

- name: sidecar-readiness
  want: readiness probe on port 9901 does not pass (sidecar container proxy of pod POD).
  spec: &withSidecar
    initContainers:
    - {name: proxy, image: "proxy:1", restartPolicy: Always, startupProbe: {tcpSocket: {port: 9900}}, readinessProbe: {grpc: {port: 9901}}}
    containers: [{name: app, image: "web:1"}]
  statuses:
  - phase: Running
    conditions: *notReady
    initContainerStatuses:
    - {name: proxy, started: true, state: *running}
    containerStatuses:
    - {name: app, ready: true, started: true, state: *running}

- name: sidecar-startup
  want: startup probe on port 9900 does not pass (sidecar container proxy of pod POD).
  spec: *withSidecar
  statuses:
  - phase: Pending
    conditions: *notReady
    initContainerStatuses:
    - {name: proxy, started: false, state: *running}
    containerStatuses: *initializing

- name: sidecar-crash
  want: exits with code 1, by itself or after a failed liveness or startup probe (sidecar container proxy of pod POD).
  failing: true
  spec: *withSidecar
  statuses:
  - phase: Running
    conditions: *notReady
    initContainerStatuses:
    - {name: proxy, restartCount: 3, lastState: *error, state: {waiting: {reason: CrashLoopBackOff, message: back-off 40s restarting}}}
    containerStatuses:
    - {name: app, ready: true, started: true, state: *running}

- name: image-name
  want: InvalidImageName (container app of pod POD).
  failing: true
  statuses:
  - phase: Pending
    conditions: *notReady
    containerStatuses:
    - {name: app, state: {waiting: {reason: InvalidImageName, message: 'Failed to apply default image tag "Web": must be lowercase'}}}

- name: no-such-command
  want: "exits with code 128: StartError (container app of pod POD)."
  failing: true
  logs: app
  statuses:
  - phase: Running
    conditions: *notReady
    containerStatuses:
    - name: app
      state: {waiting: {reason: RunContainerError}}
      lastState:
        terminated:
          reason: StartError
          exitCode: 128
          message: >-
            failed to create containerd task: failed to create shim task: OCI runtime create failed: runc create failed: unable to start
            container process: error during container init: exec: "serve": executable file not found in $PATH
