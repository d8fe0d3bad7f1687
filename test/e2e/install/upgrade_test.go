package install

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"os/exec"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/test/e2e"
)

const releaseRepository = "registry.example.com:5000/steadwatch"

// pinnedTag returns a tag with a digest, as a release has.
func pinnedTag(version string) string {
	return fmt.Sprintf("%s@sha256:%x", version, sha256.Sum256([]byte(version)))
}

// packageChart runs the hack/release.sh of a checkout, and returns the path of the packaged chart. A
// script replaces the program that builds the image, which TestRelease covers.
func packageChart(t *testing.T, checkout, version string) string {
	t.Helper()
	const script = `tar -c LICENSE hack/release.sh manifests | tar -x -C "$0"
		cd "$0"
		mkdir bin
		echo '#!/bin/sh
			mkdir -p bin/$VERSION/image && cd bin/$VERSION/image && touch blobs index.json oci-layout && echo $IMAGE' >bin/release
		chmod +x bin/release
		VERSION=$1 IMAGE=$2 PLATFORMS= hack/release.sh`
	if exec.Command("sh", "-c", "tar --version | grep -q GNU").Run() != nil {
		t.Skip("needs GNU tar and sed")
	}
	dir := t.TempDir()
	command := exec.Command("sh", "-ec", script, dir, version, releaseRepository+":"+pinnedTag(version))
	command.Dir = checkout
	e2e.Output(t, command)
	return fmt.Sprintf("%s/bin/%s/steadwatch-%s.tgz", dir, version, version[1:])
}

// helmScript returns a script that runs commands with the given major version of Helm.
func helmScript(t *testing.T, major, chart, commands string) string {
	t.Helper()
	program := controlplane.Binary(t, "helm")
	if major == "3" {
		program = e2e.LookPath(t, "helm3")
		commands = strings.NewReplacer(" --server-side=true", "", " --force-conflicts", "").Replace(commands) // as the guide says
	}
	return fmt.Sprintf("helm() { %q \"$@\"; }\nCHART=%q\n%s", program, chart, commands)
}

// Each case installs a chart with some values, and upgrades it. The result must equal a fresh
// installation of the last chart with the same values. The cases with earlier releases also fail if
// the chart requires a new value or changes a default, because --reuse-values would miss both.
func TestChartUpgradeMatchesAFreshInstallation(t *testing.T) {
	t.Parallel()
	root, latestSource := e2e.Root(t), e2e.LatestRelease.Source(t)
	first, latest := e2e.FirstRelease.Source(t)+"/manifests/chart", packageChart(t, latestSource, "v0.9.0")
	current, next := packageChart(t, root, "v0.10.0-rc.1"), packageChart(t, root, "v0.10.0")
	nextImage := releaseRepository + ":" + pinnedTag("v0.10.0")

	// Without a kubelet, no pod becomes ready. The CRDs take most of Helm's time, and TestChartLifecycle upgrades them.
	const withoutCRDs = " --set crds.enabled=false"
	guide := strings.Replace(strings.TrimSpace(e2e.CodeBlock(t, installGuide, "Change or repair the installation", "sh")), " --wait", "", 1)
	const (
		install = `helm install steadwatch "$CHART" -n steadwatch-system --create-namespace` + withoutCRDs
		plain   = `helm upgrade steadwatch "$CHART" -n steadwatch-system`
		reuse   = plain + " --reuse-values"
	)
	cases := map[string]struct {
		charts          []string // the first is installed, and the others are upgrades
		values, upgrade string
		wantImage       string // the default is nextImage
	}{
		"reuse":                     {charts: []string{current, next}, values: "replicas=3", upgrade: reuse},
		"reuse from the latest":     {charts: []string{latest, current, next}, values: "replicas=3", upgrade: reuse},
		"reuse from the first":      {charts: []string{first, next}, upgrade: reuse},
		"reuse from a clone":        {charts: []string{latestSource + "/manifests/chart", next}, upgrade: reuse},
		"no flag":                   {charts: []string{latest, next}, upgrade: plain},
		"the guide's command":       {charts: []string{latest, next}, values: "replicas=3", upgrade: guide},
		"own tag from the latest":   {[]string{latest, next}, "image.tag=v0.9.0", reuse, releaseRepository + ":v0.9.0"},
		"own image from the latest": {[]string{latest, next}, "image.repository=a.b/c,image.tag=d", reuse, "a.b/c:d"},
		"own image from the first":  {[]string{first, next}, "image.repository=a.b/c,image.tag=d", reuse, "a.b/c:d"},
		"own pinned tag": {
			[]string{current, next}, "image.tag=" + pinnedTag("v0.9.0"), reuse, releaseRepository + ":" + pinnedTag("v0.9.0"),
		},
		"mirror":                 {[]string{current, next}, "image.repository=a.b/c", reuse, "a.b/c:" + pinnedTag("v0.10.0")},
		"mirror from the latest": {[]string{latest, next}, "image.repository=a.b/c", reuse, "a.b/c:" + pinnedTag("v0.10.0")},
	}

	const afterHelm3 = "the guide's command after Helm 3" // Helm 3 installs, and Helm 4 upgrades
	cases[afterHelm3] = cases["the guide's command"]

	for _, major := range []string{"3", "4"} {
		t.Run("Helm "+major, func(t *testing.T) {
			t.Parallel()
			control := controlplane.ForTest(t, controlplane.Config{})
			for name, test := range cases {
				if name == afterHelm3 && major == "3" {
					continue
				}
				t.Run(name, func(t *testing.T) {
					installer := major
					if name == afterHelm3 {
						installer = "3"
					}
					f := e2e.NewFixture(t, control)
					script := func(chart, commands string) string { return helmScript(t, major, chart, commands) }
					values := fmt.Sprintf(" --set=%q", test.values)
					defer runScript(f, script("", uninstallBlocks(t)[0]))

					runScript(f, helmScript(t, installer, test.charts[0], install+values))
					for _, chart := range test.charts[1:] {
						runScript(f, script(chart, test.upgrade))
					}

					fresh := runScript(f, script(next, `helm template steadwatch "$CHART" -n steadwatch-system`+withoutCRDs+values))
					upgraded := runScript(f, script("", "helm get manifest steadwatch -n steadwatch-system"))
					if diff := gocmp.Diff(comparableObjects(t, []byte(fresh)), comparableObjects(t, []byte(upgraded))); diff != "" {
						t.Errorf("the objects differ (-fresh +upgraded):\n%s", diff)
					}
					f.Check("the image", e2e.Equal(f.InstalledPod("steadwatch").Containers[0].Image, cmp.Or(test.wantImage, nextImage)))
				})
			}
		})
	}
}
