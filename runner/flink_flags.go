package runner

import (
	"flag"

	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/host/flink"
)

// flinkFlags holds the flags that only flink submit and flink jar have.
type flinkFlags struct {
	detach                    bool
	binaries                  []string
	installedBinary, childDir string
	access                    rest.Credentials
	// typed lists the job's own flags in the order of the command line.
	typed []ownFlag
}

// ownFlag is one use of a flag that the job defines.
type ownFlag struct {
	Name  string `json:"name"`
	Value string `json:"value"`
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

// recordedValue records the uses of a job's own flag, so that the children can repeat them.
type recordedValue struct {
	flag.Value
	name string
	uses *[]ownFlag
}

func (v recordedValue) Set(text string) error {
	*v.uses = append(*v.uses, ownFlag{v.name, text})
	return v.Value.Set(text)
}

// IsBoolFlag reports whether the recorded flag may be given without a value.
func (v recordedValue) IsBoolFlag() bool {
	b, ok := v.Value.(interface{ IsBoolFlag() bool })
	return ok && b.IsBoolFlag()
}

// String accepts the zero value, on which package flag calls it.
func (v recordedValue) String() string {
	if v.Value == nil {
		return ""
	}
	return v.Value.String()
}
