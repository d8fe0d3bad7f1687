package main

import "testing"

func TestDescribeBuild(t *testing.T) {
	const start = "\x7fELF\nbuild\t-buildmode=exe\nbuild\t-compiler=gc\n"
	tests := []struct {
		name, binary, want string
		wantOptimized      bool
	}{
		{
			name:          "conda-forge",
			binary:        start + "build\t-tags=selinux,notest,grpcnotrace\nbuild\t-trimpath=true\n",
			want:          "a release build",
			wantOptimized: true,
		},
		{
			name:          "go build",
			binary:        start + "build\tCGO_ENABLED=0\n",
			want:          "compiled with the default flags",
			wantOptimized: true,
		},
		{
			name:          "the control plane's own build",
			binary:        start + "build\t-gcflags=std=-dwarf=false\n",
			want:          "compiled with -gcflags",
			wantOptimized: false,
		},
		{
			name:          "a debug build",
			binary:        start + "build\t-gcflags=\"all=-N -l\"\nbuild\t-tags=selinux,notest\n",
			want:          "compiled with -gcflags",
			wantOptimized: false,
		},
		{
			name:          "a wrapper script",
			binary:        "#!/bin/sh\n",
			want:          "a binary without Go build information",
			wantOptimized: false,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if got, optimized := describeBuild([]byte(test.binary)); got != test.want || optimized != test.wantOptimized {
				t.Errorf("got %q and optimized=%t, want %q and %t", got, optimized, test.want, test.wantOptimized)
			}
		})
	}
}
