package runner

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/control/config"
	"github.com/weirstream/weir/internal/host/flink"
	"github.com/weirstream/weir/internal/host/flink/shim"
	"github.com/weirstream/weir/internal/host/remote"
	"github.com/weirstream/weir/internal/host/remote/frame"
)

// writeJar runs the command flink jar.
func (p *program) writeJar(inv *invocation) int {
	if inv.operand == "" {
		return p.misuse(flinkJar, "missing the name of the file: %s flink jar FILE", p.name)
	}
	j, code := p.prepare(inv)
	if code != exitDone {
		return code
	}
	jar, code := p.pack(inv, j)
	if code != exitDone {
		return code
	}
	if err := replaceFile(inv.operand, jar); err != nil {
		p.report("cannot write the jar", err)
		return exitFailed
	}
	return exitDone
}

// replaceFile writes the jar to path atomically. Only the owner can read it, because it may hold
// secrets.
func replaceFile(path string, jar *flink.Jar) error {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return fmt.Errorf("%s is not a regular file: give the name of a file, such as job.jar", path)
	}
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+"-*")
	if err != nil {
		return err
	}
	if err = errors.Join(jar.Write(f), f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return nil
}

// pack checks that the job can run on Flink, prints its warnings and returns its jar. On failure it
// reports the error and returns an exit code other than exitDone.
func (p *program) pack(inv *invocation, j *job) (*flink.Jar, int) {
	binaries, err := p.binaries(inv.flink)
	jar, code := p.planJar(inv, j, &shippedJob{Rewind: p.opts.rewind, Fresh: p.opts.fresh, AcceptLoss: p.opts.acceptLoss}, err)
	if code != exitDone {
		return nil, code
	}
	for _, b := range binaries {
		if b.Dynamic {
			p.warn(b.Path + " is linked dynamically, so it runs only if the cluster has compatible libraries; build it with CGO_ENABLED=0")
		}
	}
	jar.Shim, jar.Binaries = shim.Jar(), binaries
	return jar, exitDone
}

// planJar is like pack, but sets only the plan and the options of the jar. defaults applies where
// inv lacks --rewind, --fresh or --accept-loss. flagsErr is reported with the configuration's errors.
func (p *program) planJar(inv *invocation, j *job, defaults *shippedJob, flagsErr error) (*flink.Jar, int) {
	r := resetFlags{cmp.Or(int(inv.rewind), defaults.Rewind), cmp.Or(int(inv.fresh), defaults.Fresh)}
	shipped := &shippedJob{Flags: inv.typed, Rewind: r.rewind, Fresh: r.fresh, AcceptLoss: cmp.Or(inv.acceptLoss, defaults.AcceptLoss)}
	var optionsErr error
	shipped.Options, optionsErr = j.shippedOptions()
	settings, settingsErr := j.flinkSettings()
	configErr := j.configErr
	if configErr != nil && j.text(config.CheckpointDir) == "" {
		// The general errors suggest remedies that a cluster refuses, such as checkpoints in memory.
		configErr = errors.Join(remote.ErrNoSharedDir, configErr)
	}
	shippedErr := errors.Join(shipped.checkText(), shipped.checkSecrets(j.values, settings))
	if err := errors.Join(configErr, r.check(j), p.checkForFlink(inv, j), optionsErr, shippedErr, settingsErr, flagsErr); err != nil {
		p.report("invalid configuration", err)
		return nil, exitUsage
	}
	job := j.remoteJob(shipped, p.opts.schemes)
	layout, err := job.Check()
	if err != nil {
		p.report("the job cannot run on Flink", err)
		return nil, exitFailed
	}
	data, err := json.MarshalIndent(shipped, "", "  ")
	if err != nil {
		p.report("cannot encode the job's options", err)
		return nil, exitFailed
	}
	for _, w := range slices.Concat(j.warnings(), j.flinkWarnings()) {
		p.warn(w)
	}
	if len(p.opts.services) > 0 {
		p.warn("runner.WithService has no effect on Flink, which runs no services and has no live reads: write the results to a sink, and serve them from there")
	}
	return &flink.Jar{Job: data, Plan: flink.Plan{
		Protocol: frame.Version, Fingerprint: job.Fingerprint(layout), Layout: layout,
		Parallelism: job.Parallelism, MaxParallelism: job.MaxParallelism,
		Args: p.leadingArgs, InstalledBinary: inv.flink.installedBinary, ChildDir: inv.flink.childDir, Settings: settings,
	}}, exitDone
}

// checkForFlink returns an error for flags and options that Flink does not support.
func (p *program) checkForFlink(inv *invocation, j *job) error {
	var errs []error
	if j.batch {
		errs = append(errs, fmt.Errorf("%s %s selects batch mode, which is not available on Flink: pass --runtime-mode STREAMING, or use the run command", config.RuntimeMode, j.text(config.RuntimeMode)))
	}
	if inv.standby || p.opts.standby {
		errs = append(errs, errors.New("a standby is not available on Flink, which restarts the job itself: remove --standby or runner.WithStandby, and configure Flink's high availability"))
	}
	if v := j.values.Value(config.HTTPAddress); v.Origin.Layer == config.Flag && v.Text != config.HTTPOff {
		errs = append(errs, fmt.Errorf("%s: a job on Flink serves no HTTP: remove the flag, and use Flink's REST API and metric reporters", v.Origin))
	}
	for _, f := range [][2]string{{"--installed-binary", inv.flink.installedBinary}, {"--child-dir", inv.flink.childDir}} {
		if f[1] != "" && !strings.HasPrefix(f[1], "/") {
			errs = append(errs, fmt.Errorf("%s %q: must be an absolute path, because it is on the cluster's machines", f[0], f[1]))
		}
	}
	return errors.Join(errs...)
}

// binaries returns the programs that go into the jar.
func (p *program) binaries(f flinkFlags) ([]flink.Binary, error) {
	paths := f.binaries
	switch {
	case f.installedBinary != "" && len(paths) > 0:
		return nil, errors.New("--installed-binary ships no binary, but --binary names one: remove one of the flags")
	case f.installedBinary != "":
		return nil, nil
	case len(paths) == 0:
		self, err := os.Executable()
		if err != nil {
			return nil, fmt.Errorf("the running program cannot be found; pass --binary FILE: %w", err)
		}
		paths = []string{self}
	}
	var binaries []flink.Binary
	for _, path := range paths {
		b, err := flink.InspectBinary(path)
		if err != nil {
			return nil, err
		}
		if i := slices.IndexFunc(binaries, func(other flink.Binary) bool { return other.Arch == b.Arch }); i >= 0 {
			return nil, fmt.Errorf("%s and %s are both for %s: pass --binary once for each architecture", binaries[i].Path, path, b.Arch)
		}
		binaries = append(binaries, b)
	}
	return binaries, nil
}
