// Package controllertest groups packages that help to test a controller. It contains no code
// itself.
//
//   - [github.com/steadwatch/steadwatch/pkg/controller/controllertest/sweep] runs a test scenario
//     with injected faults, or with an upgrade of the controller.
//   - [github.com/steadwatch/steadwatch/pkg/controller/controllertest/controlplane] runs a real
//     etcd and kube-apiserver.
//   - [github.com/steadwatch/steadwatch/pkg/controller/controllertest/faultproxy] delays, blocks
//     and fails requests to an API server.
//   - [github.com/steadwatch/steadwatch/pkg/controller/controllertest/poll] waits for a condition.
//
// These packages work with any controller, whether or not it is built on Steadwatch.
package controllertest
