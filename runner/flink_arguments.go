package runner

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/weirstream/weir/internal/control/config"
)

// planWithArguments runs the command flink child plan, with which the shim applies Flink's program
// arguments. It reads the jar's job.json in dir, replaces that file, and writes plan.properties.
func (p *program) planWithArguments(dir string, args []string) int {
	packed, err := readShippedJob(dir)
	if err != nil {
		return p.childFailed("planner", err)
	}
	inv, err := packed.invocation(flinkJar, p.opts.flags)
	if err == nil {
		err = inv.parse(args)
	}
	switch {
	case err != nil:
		return p.misuse(flinkJar, "%v", err)
	case inv.operand != "":
		return p.misuse(flinkJar, "program arguments must be flags, but one is neither a flag nor a flag's value")
	case len(inv.flink.binaries) > 0 || inv.flink.installedBinary != "" || inv.flink.childDir != "":
		return p.misuse(flinkJar, "--binary, --installed-binary and --child-dir cannot be program arguments: pass them to flink jar")
	}
	packed.yieldTo(inv)
	// The cluster's environment is left out, because its secrets must not go into Flink's job graph.
	s := p.shippedSettings(packed)
	s.atSubmit = true
	s.ownFlags = p.flagsChecksum(inv.typed)
	s.configFile = inv.configFile
	s.flags = append(s.flags, inv.entries...)
	j, code := p.prepareWith(s)
	if code != exitDone {
		return code
	}
	jar, code := p.planJar(inv, j, packed, nil)
	if code != exitDone {
		return code
	}
	err = errors.Join(os.WriteFile(filepath.Join(dir, "job.json"), jar.Job, 0o600),
		os.WriteFile(filepath.Join(dir, "plan.properties"), jar.Plan.Properties(), 0o600))
	if err != nil {
		return p.childFailed("planner", fmt.Errorf("write the plan: %w", err))
	}
	return exitDone
}

// yieldTo removes what the program arguments replace. -s, --rewind and --fresh form one request, so
// that a jar with --fresh can restore a savepoint, and --rewind never passes to another snapshot.
func (s *shippedJob) yieldTo(arguments *invocation) {
	replaced := map[string]bool{}
	for _, o := range config.Options() {
		replaced[o.Key] = slices.ContainsFunc(arguments.entries, func(e config.Entry) bool { return e.Key == o.Key || slices.Contains(o.Old, e.Key) })
	}
	newRequest := replaced[config.RestorePath]
	arguments.flags.Visit(func(f *flag.Flag) { newRequest = newRequest || f.Name == "fresh" || f.Name == "rewind" })
	if newRequest {
		s.Rewind, s.Fresh = 0, 0
	}
	s.Options = slices.DeleteFunc(s.Options, func(o shippedOption) bool {
		return replaced[o.Key] || o.Key == config.RestorePath && arguments.fresh > 0
	})
}
