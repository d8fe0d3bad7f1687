package controlplane

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"k8s.io/client-go/rest"
)

// Config says what to start. Its zero value is etcd and kube-apiserver.
type Config struct {
	// Full adds kube-controller-manager, kube-scheduler and kwok, so that the
	// Pods of a Deployment get Ready.
	Full bool

	// CRDs are files or folders for ApplyFile. They are applied before kube-controller-manager starts, whose garbage collector
	// takes up to 30 seconds to discover a CRD that is applied later.
	CRDs []string

	// ExtraAPIServerArgs are added to kube-apiserver's arguments.
	ExtraAPIServerArgs []string

	// Dir is the folder for all data and logs, which must be empty or missing.
	// Stop removes it. The default is a temporary folder.
	Dir string

	// Detach lets the control plane outlive this process, until Down(Dir).
	Detach bool

	// Build downloads, installs or compiles the programs that are missing. Without
	// it Start returns ErrNoBinaries.
	Build bool

	// Out gets a line for each step of Build, and one every 15 seconds. It may be nil.
	Out io.Writer
}

// ControlPlane is a running control plane.
type ControlPlane struct {
	config   Config
	binaries map[string]string // path by name
	etcdURL  string
	admin    *rest.Config
	client   *http.Client // with the credentials of admin

	processes       []*process // all of them, in the order of their start
	etcd, apiServer *process
	etcdProxies     []*etcdProxy // from each Peer to etcd
}

// Start starts a control plane and returns when it responds. It runs until Stop:
// ctx limits only the start.
func Start(ctx context.Context, config Config) (*ControlPlane, error) {
	if config.Out == nil {
		config.Out = io.Discard
	}
	if config.Detach && config.Dir == "" {
		return nil, errors.New("controlplane: Config.Detach needs Config.Dir, for Down to find")
	}
	if files, _ := os.ReadDir(config.Dir); len(files) > 0 { // a missing folder is fine
		return nil, fmt.Errorf("controlplane: Config.Dir %s is not empty: "+
			"if it has a control plane, end that with \"make down\"", config.Dir)
	}
	names := minimalBinaries
	if config.Full {
		names = fullBinaries
	}
	binaries, err := findBinaries(ctx, names, config.Build, config.Out)
	if err != nil {
		return nil, fmt.Errorf("controlplane: %w", err)
	}

	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	for {
		c := &ControlPlane{config: config, binaries: binaries}
		err := c.start(ctx)
		if err == nil {
			return c, nil
		}
		c.Stop()
		// Try again only if a program that does not use FreePort has taken a port.
		if !errors.Is(err, errPortTaken) {
			return nil, fmt.Errorf("controlplane: %w", err)
		}
	}
}

func (c *ControlPlane) start(ctx context.Context) error {
	if err := c.makeDir(); err != nil {
		return err
	}
	if err := c.makeCredentials(); err != nil {
		return err
	}
	if err := c.startEtcd(ctx); err != nil {
		return err
	}
	if err := c.startAPIServer(ctx); err != nil {
		return err
	}
	for _, path := range c.config.CRDs {
		if err := c.ApplyFile(ctx, path); err != nil {
			return err
		}
	}
	if c.config.Full {
		if err := c.startControllersAndNode(ctx); err != nil {
			return err
		}
	}
	return c.Err()
}

// tempDirPrefix begins the name of a temporary folder. The ID of the process that
// has created it follows, for removeAbandoned.
const tempDirPrefix = "steadwatch-controlplane-"

// makeDir creates Config.Dir or a temporary directory, stores its absolute path, and marks it as
// the directory of a control plane.
func (c *ControlPlane) makeDir() (err error) {
	if c.config.Dir == "" {
		if err := removeAbandoned(); err != nil {
			return err
		}
		if c.config.Dir, err = os.MkdirTemp("", fmt.Sprintf("%s%d-", tempDirPrefix, os.Getpid())); err != nil {
			return err
		}
	}
	if c.config.Dir, err = filepath.Abs(c.config.Dir); err != nil {
		return err
	}
	if err := os.MkdirAll(c.config.Dir, 0o700); err != nil {
		return err
	}
	return os.WriteFile(c.file(markerFile), nil, 0o600)
}

// removeAbandoned ends the control planes that killed processes have left in
// temporary folders.
func removeAbandoned() error {
	dirs, err := filepath.Glob(filepath.Join(os.TempDir(), tempDirPrefix+"*"))
	if err != nil {
		return err
	}
	for _, dir := range dirs {
		var pid int
		_, err := fmt.Sscanf(filepath.Base(dir), tempDirPrefix+"%d-", &pid)
		if err == nil && errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) {
			_ = Down(dir) // best effort: the folder may belong to another user
		}
	}
	return nil
}

// Stop ends all processes and removes the folder.
func (c *ControlPlane) Stop() {
	for _, p := range c.processes {
		p.stop()
	}
	for _, proxy := range c.etcdProxies {
		proxy.close()
	}
	if hasMarker(c.config.Dir) { // Start may have failed because Config.Dir is somebody's file.
		_ = os.RemoveAll(c.config.Dir) // A directory that is left is no reason to fail a test.
	}
}

// Err returns an error for each process that has ended by itself, with the end of
// its log, or nil.
func (c *ControlPlane) Err() error {
	var errs []error
	for _, p := range c.processes {
		errs = append(errs, p.exitError())
	}
	return errors.Join(errs...)
}

// Dir is the folder for all data and logs.
func (c *ControlPlane) Dir() string { return c.config.Dir }
