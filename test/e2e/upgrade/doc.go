// Package upgrade tests that the current code is compatible with the released commit. The current
// controller must take over the objects that the released controller stored, and programs that were
// written for the released library must work with the current library.
package upgrade
