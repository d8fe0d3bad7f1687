// Package adapter puts the informers of package informer under a controller that exists already, and leaves the rest of it as it is.
// Call [Register] if it has a generated SharedInformerFactory, and [NewInformerFunc] if it is built on controller-runtime. One that
// creates its informers by hand needs only [informer.New]. docs/migrate.md is the guide.
//
// # Files
//
// Neither framework tells which objects an informer is for, so each file finds that out in its own way:
//
//	register.go      reads unexported fields of the generated factory
//	informerfunc.go  reads the URL of a list that it never sends
package adapter
