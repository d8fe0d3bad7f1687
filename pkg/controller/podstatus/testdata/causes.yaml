# Everyday reasons why a pod does not run, each with the statuses that a kubelet or the scheduler reports in turn while it
# lasts. want is the Summary for all of them. hack/system writes the first of each to a real API server.
- name: image
  want: container app cannot pull the image web:1.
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
  want: 'container app: CreateContainerConfigError: secret "db" not found.'
  failing: true
  statuses:
  - phase: Pending
    conditions: *notReady
    containerStatuses:
    - {name: app, state: {waiting: {reason: CreateContainerConfigError, message: secret "db" not found}}}

- name: secret-volume
  want: container app has not started (ContainerCreating), and may be waiting for a volume, its image or the network.
  statuses:
  - phase: Pending
    conditions: *notReady
    containerStatuses:
    - {name: app, state: {waiting: {reason: ContainerCreating}}}

- name: unschedulable
  want: "Unschedulable: Insufficient cpu, Insufficient memory."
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
  want: container app exits with code 1 (Error).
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
  want: container app exits with code 137 (OOMKilled).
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
  want: init container migrate exits with code 1 (Error).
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
  want: init container migrate is still running.
  spec: *withInit
  statuses:
  - phase: Pending
    conditions: *notReady
    initContainerStatuses:
    - {name: migrate, state: *running}
    containerStatuses: *initializing

- name: readiness
  want: container app runs, but has not passed its readiness or startup probe.
  spec: *withInit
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
  want: container app exits with code 0 (Completed), by itself or after a failed liveness or startup probe.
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
