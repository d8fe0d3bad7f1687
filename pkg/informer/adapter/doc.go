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
// # Limits
//
// Register works only with a factory that informer-gen generated. NewInformerFunc does not use
// controller-runtime's cache.Options.HTTPClient.
package adapter
