// Package migrate tests the steps in docs/guides/migrate.md, which migrate an existing operator to
// Steadwatch's informers and queue. It covers operators that use controller-runtime, a generated
// informer factory, or neither.
package migrate
