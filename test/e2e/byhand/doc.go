// Package byhand tests the examples that keep their own main and client-go's leader election:
// examples/byhand-hardened and examples/embedded.
package byhand
