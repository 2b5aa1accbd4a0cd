package command

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/base/buildinfo"
)

const versionUsage = `Usage: weir version [flags]

Print the version of Weir that this program was built from, and the storages that
it can open.
`

func (p *Program) version(f *flags) action {
	return func(_ context.Context, operands []string) error {
		if len(operands) > 0 {
			return misuse("unexpected argument %q", operands[0])
		}
		schemes := []string{"file"}
		for _, s := range p.Storages {
			schemes = append(schemes, s.Schemes()...)
		}
		slices.Sort(schemes)

		info := buildinfo.Read()
		if f.output == "json" {
			return p.writeJSON(struct {
				buildinfo.Info
				Storages []string `json:"storages"`
			}{info, schemes})
		}
		_, err := fmt.Fprintf(p.Stdout, "%s\nstorages: %s\n", info, strings.Join(schemes, " "))
		return err
	}
}
