// Package adapter lets an existing controller use the informers of package informer, without
// changes to the remainder of its code.
//
//   - If the controller uses a generated SharedInformerFactory, call [Register].
//   - If the controller uses a dynamic or a metadata factory, replace that factory with
//     [NewDynamicFactory] or [NewMetadataFactory].
//   - If the controller is built on controller-runtime, call [NewInformerFunc].
//   - If the controller creates its informers by hand, you do not need this package. Call
//     [informer.New] or [informer.NewListerWatcher] instead.
//
// docs/guides/migrate.md describes the migration step by step.
//
// # Files
//
// Neither a generated factory nor controller-runtime exposes the namespace and the selectors that
// an informer must use. Two files determine them in different ways:
//
//	register.go      reads unexported fields of the generated factory
//	informerfunc.go  starts a list request, cancels it before it is sent, and parses its URL
//
// The other files need no such settings:
//
//	dynamic.go  implements the dynamic and the metadata factory
//	create.go   creates the informers
//
// # Limits
//
// Register works only with a factory that informer-gen generated. NewInformerFunc does not use
// controller-runtime's cache.Options.HTTPClient.
package adapter
