// Package external lets one run of a sweep observe a system outside the cluster, and injects faults
// into the controller's calls to that system. The system is a fake or a real server that belongs to
// the run. Package compare compares the items of its state between runs.
//
//	system.go       follows the state, and records what has changed
//	state.go        reads the state from a URL or from a command
//	leftover.go     finds the items that outlive their objects
//	call.go         records the calls, and recognizes a call in another run
//	proxy.go        decides which call gets the fault, for every protocol
//	httpproxy.go    forwards HTTP calls
//	stalereads.go   replays old answers to HTTP calls
//	tunnel.go       serves HTTPS_PROXY for a client with a fixed https host
//	tcpproxy.go     forwards the calls of any other protocol
//	credentials.go  collects the values that the report must redact
package external
