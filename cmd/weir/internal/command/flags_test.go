package command

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestNormalizeDashes(t *testing.T) {
	f := newFlags(&cobra.Command{})
	new(Program).check(f)
	for line, want := range map[string]string{
		"job -strict -s path":        "job --strict -s path",
		"-restore=path -output json": "--restore=path --output json",
		"-restore -path -strict":     "--restore -path --strict",
		"-s -path -strict":           "-s -path --strict",
		"--restore -- -strict":       "--restore -- --strict",
		"job - -- -strict":           "job - -- -strict",
	} {
		if got := strings.Join(normalizeDashes(f.FlagSet, strings.Fields(line)), " "); got != want {
			t.Errorf("%s: got %s, want %s", line, got, want)
		}
	}
}
