package worker

import (
	"context"
	"fmt"
	"io"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// writeFile encodes the keyed state of the operators in rest into one data file, key group by key
// group, and records the file's name in their subtasks. It calls encoded after the last key group.
func writeFile(ctx context.Context, up *snapshot.Upload, groups keygroup.Range, parts []stage.Part, rest map[string]*snapshot.Subtask, encoded func(*snapshot.FileWriter)) error {
	name := up.Name()
	_, err := up.PutAs(ctx, name, func(w io.Writer) error {
		out := &errorRecorder{w: w}
		fw := snapshot.NewFileWriter(out, snapshot.S2)
		for g := groups.First; g <= groups.Last; g++ {
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			err := Guard(func() error { return encodeGroup(fw, g, parts, rest) })
			switch {
			case err != nil && out.err == nil:
				return encodeError{err}
			case err != nil:
				return err
			}
			fw.Yield()
		}
		release(parts) // before the file is synced, because a task writes more slowly while its state is frozen
		encoded(fw)
		_, _, err := fw.Close()
		return err
	})
	for _, sub := range rest {
		sub.File = name
	}
	return err
}

func encodeGroup(fw *snapshot.FileWriter, g int, parts []stage.Part, rest map[string]*snapshot.Subtask) error {
	if err := fw.BeginGroup(g); err != nil {
		return err
	}
	for _, p := range parts {
		if rest[p.Operator] == nil {
			continue
		}
		if err := p.Keyed.EncodeGroup(g, fw.Operator(p.Operator, p.Keyed.KeyFormat())); err != nil {
			return fmt.Errorf("operator %q, key group %d: %w", p.Operator, g, err)
		}
	}
	return fw.EndGroup()
}

// errorRecorder records a write error, so that a failure of the storage can be told apart from a
// failure of a codec.
type errorRecorder struct {
	w   io.Writer
	err error
}

func (w *errorRecorder) Write(p []byte) (int, error) {
	n, err := w.w.Write(p)
	if err != nil {
		w.err = err
	}
	return n, err
}

// encodeError marks an error of a codec. Unlike a storage error it is never tolerated, because
// every later snapshot of the same state would fail too.
type encodeError struct{ error }

func (e encodeError) Unwrap() error { return e.error }
