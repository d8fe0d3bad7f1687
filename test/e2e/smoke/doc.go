// Package smoke holds one end-to-end test of each of the four faults, and of each controller. "make
// test" runs these tests, so they must be quick, and need only etcd and kube-apiserver.
package smoke
