package runner

import (
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/host/flink"
)

// flinkFlags holds the flags that only flink submit and flink jar have.
type flinkFlags struct {
	detach                    bool
	binaries                  []string
	installedBinary, childDir string
	access                    rest.Credentials
}

func (inv *invocation) shipsJob() bool { return inv.command == flinkSubmit || inv.command == flinkJar }

func (inv *invocation) flinkFlagSpecs() []flagSpec {
	f := &inv.flink
	var rows []flagSpec
	if inv.command == flinkSubmit {
		rows = append(rows, flagSpec{"detach", "", "", "Exit once the cluster has accepted the job.", func(n string) { inv.flags.BoolVar(&f.detach, n, false, "") }})
		for _, a := range flink.AccessFlags(&f.access) {
			if inv.own.Lookup(a.Name) == nil { // A job's own flag keeps its name.
				rows = append(rows, flagSpec{a.Name, "", "FILE", a.Help, func(n string) { inv.flags.StringVar(a.File, n, "", "") }})
			}
		}
	}
	return append(rows,
		flagSpec{"binary", "", "FILE", "Ship this build of the job instead of the running program. It must be for Linux on amd64 or arm64. May be given once for each architecture.", func(n string) {
			inv.flags.Func(n, "", func(path string) error {
				f.binaries = append(f.binaries, path)
				return nil
			})
		}},
		flagSpec{"installed-binary", "", "PATH", "Ship no binary. The job's binary is at this absolute path on the JobManagers and TaskManagers.", func(n string) { inv.flags.StringVar(&f.installedBinary, n, "", "") }},
		flagSpec{"child-dir", "", "DIR", "Absolute path of the directory on the cluster for the binary and the sockets of the job's processes. It must allow programs to run. Default: the JVM's temporary directory.", func(n string) { inv.flags.StringVar(&f.childDir, n, "", "") }})
}
