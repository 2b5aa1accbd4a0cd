package command

import (
	"context"
	"fmt"
	"strconv"

	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/storage/location"
	"github.com/weirstream/weir/savepoint"
)

const regroupUsage = `Usage: weir regroup PATH DIR --max-parallelism N

Write a copy of a snapshot with N key groups, so that the job can run with up to
N subtasks. Stop the job first, and then start it with -s DIR. The job must set
pipeline.max-parallelism to N, or not at all.

PATH is the directory of a savepoint or checkpoint, or its _metadata file, and
is not changed. DIR becomes the new savepoint. Both may be URLs. The state is
sorted in TMPDIR, which needs room for twice the uncompressed state of the
largest operator. Keyed raw state is refused.
`

func (p *Program) regroup(f *flags) action {
	var number string
	var worldReadable bool
	f.text(&number, "max-parallelism", "N", "The new number of key groups, from 1 to 32768. Required.")
	f.boolean(&worldReadable, "world-readable", "Give all users access to a local DIR, as far as the umask allows.")
	return func(ctx context.Context, operands []string) error {
		if len(operands) != 2 || operands[1] == "" || number == "" {
			return misuse("regroup needs a snapshot, a new directory and a number: weir regroup PATH DIR --max-parallelism N")
		}
		groups, err := strconv.Atoi(number)
		if err != nil || keygroup.Check(1, groups) != nil {
			return misuse("--max-parallelism %q: must be a number from 1 to %d", number, keygroup.MaxGroups)
		}
		p.opener.WorldReadable = worldReadable
		path, err := p.writeRegrouped(ctx, operands[0], operands[1], groups)
		if err != nil {
			return err
		}
		if f.output == "json" {
			return p.writeJSON(struct {
				Path           string `json:"path"`
				MaxParallelism int    `json:"max_parallelism"`
			}{path, groups})
		}
		fmt.Fprintf(p.Stderr, "Wrote a savepoint with the max parallelism %d. Start the job with -s and this path:\n", groups)
		fmt.Fprintln(p.Stdout, path)
		return nil
	}
}

// writeRegrouped returns the normalized path of the new savepoint.
func (p *Program) writeRegrouped(ctx context.Context, from, to string, groups int) (string, error) {
	s, err := p.open(ctx, from)
	if err != nil {
		return "", err
	}
	w := savepoint.From(s)
	if err := w.SetMaxParallelism(groups); err != nil {
		return "", err
	}
	path, err := p.opener.snapshotDir(to)
	if err != nil {
		return "", err
	}
	parent, name, err := location.Split(path)
	if err != nil {
		return "", err
	}
	blobs, err := p.opener.Open(ctx, parent)
	if err != nil {
		return "", err
	}
	return path, w.WriteIn(ctx, blobs, name)
}
