package runner

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/control/config"
	"github.com/weirstream/weir/internal/host/local"
)

// checkRestore runs the check command: it prints whether the job can restore the snapshot given by
// -s.
func (p *program) checkRestore(inv *invocation) int {
	j, code := p.prepare(inv)
	if code != exitDone {
		return code
	}
	if j.text(config.RestorePath) == "" {
		return p.misuse("check", "check needs a snapshot: %s check -s PATH", p.name)
	}
	o := j.engineOptions()
	o.Schemes = p.opts.schemes
	c, err := local.CheckRestore(context.Background(), j.graph, o)
	if err != nil {
		p.report("cannot check the snapshot", err)
		return exitFailed
	}
	if inv.output == "json" {
		err = writeCheckJSON(p.stdout, p.name, c)
	} else {
		writeCheck(p.stdout, p.name, c)
	}
	switch {
	case err != nil:
		p.report("writing the result", err)
		return exitFailed
	case len(c.Refusals) > 0:
		return exitFailed
	case inv.strict && slices.ContainsFunc(c.Notes, change.FailsStrictCheck):
		p.report("the strict check failed", errors.New("the restore would drop state or may misread it; follow the warnings, or accept them by checking without --strict"))
		return exitFailed
	}
	return exitDone
}

func isWarning(note string) bool { return strings.HasPrefix(note, change.WarningLabel) }

func writeCheck(w io.Writer, name string, c *local.RestoreCheck) {
	does := "can restore"
	if len(c.Refusals) > 0 {
		does = "cannot restore"
	}
	printable.Fprintf(w, "%s %s %s (%s %d of job %s)\n", name, does, c.Path, c.Kind.Noun(), c.ID, c.Job)
	for _, r := range c.Refusals {
		fmt.Fprintf(w, "  refused: %s\n", strings.ReplaceAll(r, "\n", "\n    "))
	}
	for _, n := range c.Notes {
		if !isWarning(n) && !strings.HasPrefix(n, change.IncompleteLabel) {
			n = "note: " + n
		}
		fmt.Fprintf(w, "  %s\n", strings.ReplaceAll(n, "\n", "\n    "))
	}
}

func writeCheckJSON(w io.Writer, name string, c *local.RestoreCheck) error {
	e := json.NewEncoder(w)
	e.SetEscapeHTML(false)
	e.SetIndent("", "  ")
	return e.Encode(struct {
		Program  string   `json:"program"`
		Snapshot string   `json:"snapshot"`
		Job      string   `json:"job"`
		Kind     string   `json:"kind"`
		ID       int64    `json:"id"`
		Restores bool     `json:"restores"`
		Refusals []string `json:"refusals"`
		Notes    []string `json:"notes"`
	}{name, c.Path, c.Job, string(c.Kind), c.ID, len(c.Refusals) == 0, append([]string{}, c.Refusals...), append([]string{}, c.Notes...)})
}
