package child

// ErrOwnerDeleted lets the tests in package child_test recognize errOwnerDeleted.
var ErrOwnerDeleted = errOwnerDeleted
