package jobtest

import (
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/location"
	"github.com/weirstream/weir/stream"
)

// ReadFiles tests that a job reads each line of the files below a URL exactly once, despite
// failures. It uses plain files, which are read in ranges, and compressed files.
func ReadFiles(t *testing.T, s storage.Scheme, where string) {
	const files, lines, failures = 4, 60_000, 3
	want := putFiles(t, s, where, files, lines)
	var seen, failed atomic.Int64
	out := collect.NewExactlyOnce[string]()
	Run(t, local.Options{
		Parallelism: 2,
		Checkpoint:  checkpoint.Options{Dir: "memory:", Interval: time.Millisecond},
		Restart:     checkpoint.FixedDelay{Attempts: failures, Delay: time.Microsecond},
	}, func(job *stream.Job) {
		read := stream.From(job, "lines", file.Source("in/*/*", file.Lines(), file.In(file.Remote(s, where)), file.SplitSize(300_000)))
		stream.To(stream.TryMap(read, func(line string) (string, error) {
			if seen.Add(1)%(files*lines/(failures+1)) == 0 && failed.Add(1) <= failures {
				return "", errors.New("injected failure")
			}
			return line, nil
		}), "out", out)
	})
	got := out.Values()
	slices.Sort(got)
	if !slices.Equal(got, want) || failed.Load() < failures {
		t.Errorf("%d lines after %d failures, want %d, each once", len(got), failed.Load(), len(want))
	}
}

// putFiles writes files, every other one compressed, and returns their lines.
func putFiles(t *testing.T, s storage.Scheme, where string, files, lines int) []string {
	t.Helper()
	opener := location.NewOpener(s)
	b, err := opener.Open(t.Context(), where)
	if err != nil {
		t.Fatal(err)
	}
	var all []string
	for i := range files {
		name, write := fmt.Sprintf("in/%d/a b.log", i), func(w io.Writer) error {
			for j := range lines {
				line := fmt.Sprintf("%d-%06d", i, j)
				all = append(all, line)
				if _, err := fmt.Fprintln(w, line); err != nil {
					return err
				}
			}
			return nil
		}
		if i%2 == 1 {
			plain := write
			name, write = name+".gz", func(w io.Writer) error {
				z := gzip.NewWriter(w)
				return errors.Join(plain(z), z.Close())
			}
		}
		if err := b.Put(t.Context(), name, write); err != nil {
			t.Fatal(err)
		}
	}
	if err := opener.Close(); err != nil {
		t.Fatal(err)
	}
	return all
}
