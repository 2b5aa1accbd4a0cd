package runner

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"

	"github.com/weirstream/weir/internal/base/buildinfo"
)

const versionUsage = `Usage: %s version [--output text|json]

Print the version of the job's module and the version of Weir that it was built
with. Snapshots record the same version of Weir.
`

// version runs the version command. The job is not built, so the command works
// even if the job or its configuration is invalid.
func (p *program) version(args []string) int {
	flags := flag.NewFlagSet("version", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	output := flags.String("output", "text", "")
	switch err := flags.Parse(args); {
	case errors.Is(err, flag.ErrHelp):
		fmt.Fprintf(p.stdout, versionUsage, p.name)
		return exitDone
	case err != nil:
		return p.misuse("version", "%v", err)
	case flags.NArg() > 0:
		return p.misuse("version", "unexpected argument %q", flags.Arg(0))
	}

	info := buildinfo.Read()
	var err error
	switch *output {
	case "text":
		_, err = fmt.Fprintf(p.stdout, "%s %s\n%s\n", p.name, info.Main, info)
	case "json":
		err = json.NewEncoder(p.stdout).Encode(struct {
			Job string `json:"job"`
			buildinfo.Info
		}{p.name, info})
	default:
		return p.misuse("version", "--output %q: must be one of text, json", *output)
	}
	if err != nil {
		p.report("the version cannot be printed", err)
		return exitFailed
	}
	return exitDone
}
