package main

import (
	"bufio"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/splitreader"
)

// linesPerFetch bounds the memory of a batch, and the time for which Fetch ignores its context.
const linesPerFetch = 1000

// fileReader is a splitreader.SplitReader that reads one file after the other. Its offsets are ahead of those in the
// checkpoints, which count only the lines that have been emitted.
type fileReader struct {
	dir    string
	splits []split
}

func (r *fileReader) HandleSplits(added []split) error {
	r.splits = append(r.splits, added...)
	return nil
}

// Fetch appends lines of one file, each with the offset after it. A Fetch that waits for a server must return
// ctx.Err() when its context ends.
func (r *fileReader) Fetch(_ context.Context, into *splitreader.Batch[string]) error {
	s := &r.splits[0]
	file, err := os.Open(filepath.Join(r.dir, s.Name))
	if err != nil {
		return err
	}
	defer file.Close()
	if _, err := file.Seek(s.Offset, io.SeekStart); err != nil {
		return err
	}
	into.Split = s.SplitID()
	text := bufio.NewReader(file)
	for len(into.Vals) < linesPerFetch && !into.Finished {
		line, err := text.ReadString('\n')
		into.Finished = errors.Is(err, io.EOF)
		if err != nil && !into.Finished {
			return err
		}
		if line != "" {
			s.Offset += int64(len(line))
			into.Append(strings.TrimSuffix(line, "\n"), connector.NoTimestamp, s.Offset)
		}
	}
	if into.Finished {
		r.splits = r.splits[1:]
	}
	return nil
}

func (r *fileReader) Close() error { return nil }
