// Package controlplane runs a real Kubernetes control plane on this machine:
// etcd and kube-apiserver, and with Config.Full also kube-controller-manager,
// kube-scheduler and kwok, which plays the nodes. It needs no containers, no
// root and, once it has its programs, no network.
//
//	var plane controlplane.Shared
//
//	func TestMain(m *testing.M) { os.Exit(plane.Main(m)) }
//
//	func TestSomething(t *testing.T) {
//		cp := plane.ForTest(t)
//		client := kubernetes.NewForConfigOrDie(cp.Config())
//		namespace := cp.Namespace(t)
//		...
//
// A test that breaks its control plane has one of its own, from ForTest. It can
// restore etcd from a Snapshot, or add a second API server with AddPeer and cut
// that off from etcd. Other programs call Start. To start one by hand, run
//
//	go run ./cmd/controlplane up
//
// # Programs
//
// Each program comes from the first of these sources that has it. "controlplane build", or Config.Build, allows the last three,
// and keeps what they deliver in the cache.
//
//  1. The folder that KUBEBUILDER_ASSETS names.
//  2. The cache, which is steadwatch/controlplane in the user's cache folder.
//  3. Kubernetes' download server, or the mirror that STEADWATCH_K8S_MIRROR names, in the version of binaries/pinned.mod.
//  4. conda-forge, if micromamba, mamba or conda is installed. Its Kubernetes is older, and its servers are only for Linux.
//  5. Its source, in the version of binaries/pinned.mod. etcd and kwok have no other.
//
// STEADWATCH_K8S=pinned restricts Kubernetes' own programs to the version of 3 and 5, and STEADWATCH_K8S=conda-forge to that of 4.
// Either takes precedence over KUBEBUILDER_ASSETS.
//
// The programs inherit only PATH, GOGC and GOMEMLIMIT from the environment. With GOGC=400,
// kube-apiserver starts with about a quarter less CPU time, and takes about 600 MiB instead of 400.
//
// # Limits
//
//   - It is for tests only: etcd accepts requests from every user of this
//     machine, and does not sync its writes to disk.
//   - Without Config.Full nothing reconciles the built-in kinds: a Deployment
//     gets no Pods, nothing is garbage-collected and a Namespace is never
//     removed.
//   - kwok's Pods run no containers: they have no logs and answer no request.
//   - A process that is killed takes its control plane with it on Linux only.
//     Elsewhere the next Start ends it.
package controlplane
