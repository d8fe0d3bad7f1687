// Package controllertest groups what the tests of a controller import. It has no code of its own:
//
//   - [github.com/steadwatch/steadwatch/pkg/controller/controllertest/sweep] plays a scenario with faults, or with an upgrade.
//   - [github.com/steadwatch/steadwatch/pkg/controller/controllertest/controlplane] runs a real etcd and kube-apiserver.
//   - [github.com/steadwatch/steadwatch/pkg/controller/controllertest/faultproxy] delays, freezes and fails requests.
//   - [github.com/steadwatch/steadwatch/pkg/controller/controllertest/poll] waits for a condition.
//
// They work for any controller, whether or not it is built on Steadwatch.
package controllertest
