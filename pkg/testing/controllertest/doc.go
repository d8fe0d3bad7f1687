// Package controllertest helps to test a controller that runs on Steadwatch's manager. [NewFixture]
// sets up a controller for a unit test, and [StartProcess] runs the whole program against a real
// API server. The project that cmd/scaffold creates uses both.
//
// The following packages work with any controller, whether or not it is built on Steadwatch:
//
//   - [github.com/steadwatch/steadwatch/pkg/testing/sweep] runs a test scenario with injected
//     faults, or with an upgrade of the controller.
//   - [github.com/steadwatch/steadwatch/pkg/testing/controlplane] runs a real etcd and
//     kube-apiserver.
//   - [github.com/steadwatch/steadwatch/pkg/testing/faultproxy] delays, blocks and fails requests
//     to an API server.
//   - [github.com/steadwatch/steadwatch/pkg/testing/poll] waits for a condition.
package controllertest
