// Package conversion converts custom resources between API versions by moving their fields. A move
// does not look at the value that it moves, so no object can make a list of its kind fail.
//
// An annotation of the CRD declares the moves of a version. It names the fields first as they are
// called in the versions without such an annotation, and then as they are called in this version:
//
//	moves.steadwatch.tejo.dev/v2: spec.image:spec.container.image,spec.ports.*.num:spec.ports.*.port
//
// [Configure] checks the moves against the schemas, and points the CRD at a webhook. [Handle] is
// that webhook, and package webhook gives it a certificate. The CRD holds the moves in the path of
// the webhook, so the handler has no state. Whichever release responds, it applies the moves that
// belong to the API server's current schemas.
//
// docs/reference/conversion.md lists the rules and the limits.
package conversion
