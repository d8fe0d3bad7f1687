package main

import "testing"

func TestDescribeBuild(t *testing.T) {
	const start = "\x7fELF\nbuild\t-buildmode=exe\nbuild\t-compiler=gc\n"
	tests := []struct {
		name, binary, want string
		wantOptimized      bool
	}{
		{"conda-forge", start + "build\t-tags=selinux,notest,grpcnotrace\nbuild\t-trimpath=true\n", "a release build", true},
		{"go build", start + "build\tCGO_ENABLED=0\n", "compiled with the default flags", true},
		{"the control plane's own build", start + "build\t-gcflags=std=-dwarf=false\n", "compiled with -gcflags", false},
		{"a debug build", start + "build\t-gcflags=\"all=-N -l\"\nbuild\t-tags=selinux,notest\n", "compiled with -gcflags", false},
		{"a wrapper script", "#!/bin/sh\n", "a binary without Go build information", false},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if got, optimized := describeBuild([]byte(test.binary)); got != test.want || optimized != test.wantOptimized {
				t.Errorf("got %q and optimized=%t, want %q and %t", got, optimized, test.want, test.wantOptimized)
			}
		})
	}
}
