package process

import (
	"runtime/debug"
)

// buildVersion returns the version that the go command has recorded for the main module. In a Git
// repository, that is a tag, or a pseudo-version that ends with the commit. It returns "dev" if no
// version was recorded, as with "go run".
func buildVersion() string {
	if build, ok := debug.ReadBuildInfo(); ok && build.Main.Version != "" && build.Main.Version != "(devel)" {
		return build.Main.Version
	}
	return "dev"
}
