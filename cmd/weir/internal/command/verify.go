package command

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/savepoint"
)

const verifyUsage = `Usage: weir verify PATH... [flags]

Read each snapshot completely and verify all checksums. Also check that its files
are well-formed, that every state in _metadata exists with the recorded number of
entries, and that each key is stored once, in order, in the right key group.
Values are not decoded. The text output lists up to 50 problems per snapshot, and
the JSON output lists all.

PATH is the directory of a savepoint or checkpoint, or its _metadata file. It may
be a URL. The exit code is 1 if a snapshot is corrupt or a PATH cannot be read;
the remaining snapshots are still verified.
`

func (p *Program) verify(f *flags) action {
	return func(ctx context.Context, operands []string) error {
		if len(operands) == 0 {
			return misuse("verify needs a snapshot: weir verify PATH")
		}
		reports := []*savepoint.Report{}
		var bad []string
		var unread []error
		for _, path := range operands {
			r, err := p.verifyOne(ctx, path)
			if err := ctx.Err(); err != nil {
				return err
			}
			if err != nil {
				unread = append(unread, err) // continue, because the other snapshots may be corrupt too
				continue
			}
			reports = append(reports, r)
			if len(r.Damage) > 0 {
				bad = append(bad, r.Path)
			}
			if f.output == "text" {
				p.writeReport(r)
			}
		}
		if f.output == "json" {
			if err := p.writeJSON(struct {
				Snapshots []*savepoint.Report `json:"snapshots"`
			}{reports}); err != nil {
				return err
			}
		}
		if len(bad) > 0 {
			unread = append(unread, fmt.Errorf("corrupt: %s", strings.Join(bad, ", ")))
		}
		return errors.Join(unread...)
	}
}

func (p *Program) verifyOne(ctx context.Context, path string) (*savepoint.Report, error) {
	blobs, dir, err := recovery.OpenPath(ctx, p.opener)(path)
	if err != nil {
		return nil, err
	}
	return savepoint.VerifyIn(ctx, blobs, dir, p.progress())
}

// maxProblemsShown is the number of problems per snapshot that the text output lists.
const maxProblemsShown = 50

func (p *Program) writeReport(r *savepoint.Report) {
	state := "intact"
	if n := len(r.Damage); n > 0 {
		state = "corrupt, in " + humanize.Count(n, "place")
	}
	printable.Fprintf(p.Stdout, "%s: %s. %s, %s, %d entries\n",
		r.Path, state, humanize.Count(r.Files, "data file"), humanize.BinarySize(r.Bytes), r.Entries)
	for i, d := range r.Damage {
		if i == maxProblemsShown {
			fmt.Fprintf(p.Stdout, "  and %d more, which --output json lists\n", len(r.Damage)-i)
			break
		}
		printable.Fprintf(p.Stdout, "  %s\n", d)
	}
	for _, u := range r.Unread {
		printable.Fprintf(p.Stdout, "  only checksums were compared: %s\n", u)
	}
}

// progress returns a callback that shows the percentage done, or nil if there is no terminal.
func (p *Program) progress() func(done, total int64) {
	if !p.Interactive {
		return nil
	}
	shown := int64(-1)
	return func(done, total int64) {
		if percent := done * 100 / max(total, 1); percent != shown {
			shown = percent
			end := ""
			if percent == 100 {
				end = "\r      \r"
			}
			fmt.Fprintf(p.rawStderr, "\r%3d %%%s", percent, end) // Stderr would escape the carriage returns.
		}
	}
}

const diffUsage = `Usage: weir diff PATH PATH [flags]

Compare two snapshots: their operators, states and state types, every state entry,
the source positions, and the pending committables of sinks. Ids, times,
watermarks and parallelism are not compared. Both snapshots are read once, side
by side. Each PATH may be a URL.

Exit codes: 0 equal, 1 different, 2 cannot be compared or usage error.
`

func (p *Program) diff(f *flags) action {
	limit := 10
	f.IntVar(&limit, "limit", limit, "")
	f.describe("limit", "N", "Show at most N differing entries per state; 0 shows all. Default 10.")
	var o savepoint.DiffOptions
	f.boolean(&o.IgnoreAccess, "ignore-access", "Ignore the last-access times of states with a TTL.")
	return func(ctx context.Context, operands []string) error {
		switch {
		case len(operands) != 2:
			return misuse("diff needs two snapshots: weir diff PATH PATH")
		case limit < 0:
			return misuse("--limit %d: must not be negative", limit)
		}
		c := comparison{limit: limit, show: p.showDifference}
		if f.output == "json" {
			out := newJSONLines(p.Stdout)
			c.show = func(d savepoint.Difference) error { return out(d) }
		}
		if err := c.run(ctx, p, operands, o); err != nil {
			return exitError{exitUsage, err}
		}
		return c.report(p, f.output)
	}
}

// comparison counts differences and prints up to limit of them per state.
type comparison struct {
	limit  int
	show   func(savepoint.Difference) error
	counts []*diffCounts
}

// diffCounts counts the differences of one kind in one state.
type diffCounts struct {
	Operator string `json:"operator"`
	State    string `json:"state,omitempty"`
	What     string `json:"what"`
	Added    int64  `json:"added"`
	Removed  int64  `json:"removed"`
	Changed  int64  `json:"changed"`
}

func (c *comparison) run(ctx context.Context, p *Program, paths []string, o savepoint.DiffOptions) error {
	a, err := p.open(ctx, paths[0])
	if err != nil {
		return err
	}
	b, err := p.open(ctx, paths[1])
	if err != nil {
		return err
	}
	return savepoint.Diff(ctx, a, b, o, c.add)
}

func (c *comparison) add(d savepoint.Difference) error {
	var of *diffCounts
	// The differences of a state are reported consecutively.
	if n := len(c.counts); n > 0 && c.counts[n-1].Operator == d.Operator && c.counts[n-1].State == d.State && c.counts[n-1].What == d.What {
		of = c.counts[n-1]
	} else {
		of = &diffCounts{Operator: d.Operator, State: d.State, What: d.What}
		c.counts = append(c.counts, of)
	}
	switch {
	case d.Before == nil:
		of.Added++
	case d.After == nil:
		of.Removed++
	default:
		of.Changed++
	}
	if c.limit > 0 && of.Added+of.Removed+of.Changed > int64(c.limit) {
		return nil
	}
	return c.show(d)
}

func (p *Program) showDifference(d savepoint.Difference) error {
	name := d.Operator
	if d.State != "" {
		name += "/" + d.State
	}
	if d.Key != nil {
		name += " " + cell(d.Key)
	}
	_, err := fmt.Fprintf(p.Stdout, "%s %s\n", d.What, printable.Line(name))
	if err == nil && d.Before != nil {
		_, err = fmt.Fprintf(p.Stdout, "  - %s\n", cell(d.Before))
	}
	if err == nil && d.After != nil {
		_, err = fmt.Fprintf(p.Stdout, "  + %s\n", cell(d.After))
	}
	return err
}

// report prints the totals. It returns an error with exit code 1 if the snapshots differ.
func (c *comparison) report(p *Program, output string) error {
	if output == "json" {
		if err := newJSONLines(p.Stdout)(struct {
			Differences []*diffCounts `json:"differences"`
		}{append([]*diffCounts{}, c.counts...)}); err != nil {
			return exitError{exitUsage, err}
		}
	} else {
		for i, of := range c.counts {
			if i == 0 {
				fmt.Fprintln(p.Stdout)
			}
			name := of.Operator
			if of.State != "" {
				name += "/" + of.State
			}
			printable.Fprintf(p.Stdout, "%s, %s: %d added, %d removed, %d changed\n",
				name, of.What, of.Added, of.Removed, of.Changed)
		}
	}
	if len(c.counts) > 0 {
		return exitError{exitFailed, errQuiet}
	}
	return nil
}

// errQuiet is an error that is not printed, because the exit code is the result.
var errQuiet = errors.New("different")

// exitError is an error with a specific exit code.
type exitError struct {
	code int
	error
}

func (e exitError) Unwrap() error { return e.error }
