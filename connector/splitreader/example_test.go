package splitreader_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/splitreader"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// File is a split: a file, read up to Offset.
type File struct {
	Path   string
	Offset int64
}

func (f File) SplitID() string { return f.Path }

// At returns the split after it has been read up to position.
func (f File) At(position, _ int64) File { return File{f.Path, position} }

// LineSource implements connector.Source. Its enumerator's state is the list of
// unassigned files.
type LineSource struct{ paths []string }

func Source(paths ...string) *LineSource { return &LineSource{paths} }

func (s *LineSource) Bounded() bool                        { return true }
func (s *LineSource) SplitCodec() codec.Codec[File]        { return codec.JSON[File]() }
func (s *LineSource) EnumeratorCodec() codec.Codec[[]File] { return codec.JSON[[]File]() }

func (s *LineSource) NewEnumerator(ctx connector.EnumeratorContext[File], restored *[]File) (connector.Enumerator[File, []File], error) {
	e := &enumerator{ctx: ctx}
	if restored != nil {
		e.waiting = *restored
		return e, nil
	}
	for _, p := range s.paths {
		e.waiting = append(e.waiting, File{Path: p})
	}
	return e, nil
}

func (s *LineSource) NewReader(ctx connector.ReaderContext) (connector.Reader[string, File], error) {
	ctx.RequestSplit() // request the first file, and another after each finished file
	next := splitreader.OnFinished(func(string) { ctx.RequestSplit() })
	return splitreader.New[string, File](ctx, &fileReader{}, next), nil
}

// enumerator answers each request with the next file.
type enumerator struct {
	ctx     connector.EnumeratorContext[File]
	waiting []File
}

func (e *enumerator) HandleSplitRequest(subtask int, _ string) error {
	if len(e.waiting) == 0 {
		return e.ctx.NoMoreSplits(subtask)
	}
	next := e.waiting[0]
	e.waiting = e.waiting[1:]
	return e.ctx.Assign(subtask, next)
}

// AddSplitsBack receives the files that a failed reader was assigned after the last checkpoint.
func (e *enumerator) AddSplitsBack(files []File, _ int) error {
	e.waiting = append(e.waiting, files...)
	return nil
}

func (e *enumerator) Snapshot(int64) ([]File, error)   { return append([]File{}, e.waiting...), nil }
func (e *enumerator) Start() error                     { return nil }
func (e *enumerator) AddReader(int) error              { return nil }
func (e *enumerator) HandleSourceEvent(int, any) error { return nil }
func (e *enumerator) CheckpointComplete(int64) error   { return nil }
func (e *enumerator) Close() error                     { return nil }

// fileReader reads one file after the other, on a goroutine that may block.
type fileReader struct {
	files []File
	open  *os.File
	text  *bufio.Reader
}

func (r *fileReader) HandleSplits(added []File) error {
	r.files = append(r.files, added...)
	return nil
}

// Fetch reads up to 100 lines of one file. A line's position is the offset after it.
func (r *fileReader) Fetch(_ context.Context, into *splitreader.Batch[string]) (err error) {
	f := &r.files[0]
	if r.open == nil {
		if r.open, err = os.Open(f.Path); err != nil {
			return err
		}
		if _, err = r.open.Seek(f.Offset, io.SeekStart); err != nil {
			return err
		}
		r.text = bufio.NewReader(r.open)
	}
	into.Split = f.Path
	for len(into.Vals) < 100 {
		line, err := r.text.ReadString('\n')
		f.Offset += int64(len(line))
		if line != "" {
			into.Append(strings.TrimSuffix(line, "\n"), connector.NoTimestamp, f.Offset)
		}
		if errors.Is(err, io.EOF) {
			into.Finished, into.End = true, f.Offset
			r.files = r.files[1:]
			return r.Close()
		}
		if err != nil {
			return err
		}
	}
	into.End = f.Offset
	return nil
}

func (r *fileReader) Close() error {
	if r.open == nil {
		return nil
	}
	err := r.open.Close()
	r.open = nil
	return err
}

// This source reads the lines of files. The program examples/ownsource adds the discovery of new files.
func ExampleNew() {
	dir, err := os.MkdirTemp("", "example")
	if err != nil {
		fmt.Println(err)
		return
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "input")
	err = os.WriteFile(path, []byte("a\nb\n"), 0o600)
	if err != nil {
		fmt.Println(err)
		return
	}
	err = runner.Run(context.Background(), "example", func(job *stream.Job) {
		stream.Print(stream.From(job, "lines", Source(path)), "")
	}, runner.WithParallelism(1))
	if err != nil {
		fmt.Println(err)
	}
	// Output:
	// 0> a
	// 0> b
}
