package splitreader_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/splitreader"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

// FollowSource reads the lines that are appended to files. It needs one subtask for each file.
type FollowSource struct{ *LineSource }

func (FollowSource) Bounded() bool { return false }

func (s FollowSource) NewReader(ctx connector.ReaderContext) (connector.Reader[string, File], error) {
	ctx.RequestSplit()
	r := splitreader.New[string, File](ctx, &follower{})
	connector.TrackTail(ctx.Context(), fileTail{s.paths, r})
	return r, nil
}

type fileTail struct {
	paths  []string
	reader *splitreader.Reader[string, File]
}

// fileEnds has the end of the last complete line of each file, until a reader has emitted it. All readers share it.
type fileEnds struct {
	mu      sync.Mutex
	offsets map[string]int64
}

// String tells the caller of a Sync that times out what it was waiting for.
func (e *fileEnds) String() string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return fmt.Sprint(e.offsets)
}

func (t fileTail) End(context.Context) (any, error) {
	ends := &fileEnds{offsets: map[string]int64{}}
	for _, path := range t.paths {
		data, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		ends.offsets[path] = int64(bytes.LastIndexByte(data, '\n') + 1)
	}
	return ends, nil
}

// Reached relies on splits that never finish. Snapshot leaves out a finished split.
func (t fileTail) Reached(end any) bool {
	ends := end.(*fileEnds)
	ends.mu.Lock()
	defer ends.mu.Unlock()
	emitted, _ := t.reader.Snapshot(0) // The follower's own offset is ahead of this one.
	for _, f := range emitted {
		maps.DeleteFunc(ends.offsets, func(path string, offset int64) bool { return path == f.Path && offset <= f.Offset })
	}
	return len(ends.offsets) == 0
}

// follower reads one small file again and again.
type follower struct{ file File }

func (f *follower) HandleSplits(added []File) error { f.file = added[0]; return nil }
func (f *follower) Close() error                    { return nil }

func (f *follower) Fetch(ctx context.Context, into *splitreader.Batch[string]) error {
	select {
	case <-ctx.Done():
		return nil
	case <-time.After(10 * time.Millisecond):
	}
	data, err := os.ReadFile(f.file.Path)
	if err != nil {
		return err
	}
	for line := range bytes.Lines(data[f.file.Offset:]) {
		if text, complete := bytes.CutSuffix(line, []byte("\n")); complete {
			f.file.Offset += int64(len(line))
			into.Append(string(text), connector.NoTimestamp, f.file.Offset)
		}
	}
	into.Split, into.End = f.file.Path, f.file.Offset
	return nil
}

// This source lets a view wait for everything that has been written to its files.
func Example_tail() {
	dir, err := os.MkdirTemp("", "example")
	if err != nil {
		fmt.Println(err)
		return
	}
	defer os.RemoveAll(dir)
	a, b := filepath.Join(dir, "a"), filepath.Join(dir, "b")
	if err := errors.Join(os.WriteFile(a, []byte("apple\n"), 0o600), os.WriteFile(b, []byte("pear\nplu"), 0o600)); err != nil {
		fmt.Println(err)
		return
	}
	ctx, view := context.Background(), table.NewView[byte, string]()
	job, err := runner.Start(ctx, "example", func(job *stream.Job) {
		lines := stream.From(job, "lines", FollowSource{Source(a, b)})
		table.Serve(table.Latest(stream.KeyBy(lines, func(line string) byte { return line[0] }), "latest"), "view", view)
	}, runner.WithParallelism(2))
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(view.Sync(ctx))
	fmt.Println(view.Get(ctx, 'a'))
	fmt.Println(view.Get(ctx, 'p'))
	job.Cancel()
	<-job.Done()
	// Output:
	// <nil>
	// apple true <nil>
	// pear true <nil>
}
