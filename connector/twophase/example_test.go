package twophase_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/twophase"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// Sink writes lines to files in dir, exactly once.
func Sink(dir string) connector.Sink[string, twophase.Committable[string]] {
	return twophase.Sink(protocol{dir})
}

// protocol uses a transaction's file name as its handle.
type protocol struct{ dir string }

func (p protocol) HandleCodec() codec.Codec[string] { return codec.String() }

func (p protocol) NewParticipant(connector.SinkContext) (twophase.Participant[string, string], error) {
	return &participant{dir: p.dir}, os.MkdirAll(p.dir, 0o755)
}

func (p protocol) NewCoordinator(connector.CommitterContext) (twophase.Coordinator[string], error) {
	return coordinator(p), os.MkdirAll(p.dir, 0o755)
}

const open = ".open" // suffix of uncommitted files

// participant writes the files of one subtask, one after the other.
type participant struct {
	dir  string
	file *os.File
	buf  *bufio.Writer
}

func (p *participant) Begin(_ context.Context, name twophase.Name) (txn string, err error) {
	p.file, err = os.Create(filepath.Join(p.dir, name.String()+open))
	p.buf = bufio.NewWriter(p.file)
	return name.String(), err
}

func (p *participant) Write(_ string, lines []string, _ []int64) error {
	for _, line := range lines {
		if _, err := fmt.Fprintln(p.buf, line); err != nil {
			return err
		}
	}
	return nil
}

// Flush makes the written lines durable.
func (p *participant) Flush(context.Context, string) error {
	return errors.Join(p.buf.Flush(), p.file.Sync())
}

// PreCommit closes the file, so that any process can commit it.
func (p *participant) PreCommit(_ context.Context, txn string) (string, bool, error) {
	return txn, true, p.file.Close()
}

func (p *participant) Abort(_ context.Context, txn string) error {
	return errors.Join(p.file.Close(), os.Remove(filepath.Join(p.dir, txn+open)))
}

func (p *participant) Close() error { return nil }

// coordinator publishes files.
type coordinator struct{ dir string }

func (c coordinator) Commit(_ context.Context, txn string) error {
	final := filepath.Join(c.dir, txn+".txt")
	err := os.Rename(filepath.Join(c.dir, txn+open), final)
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	// The file is either already committed or lost.
	if _, err := os.Stat(final); err != nil {
		return fmt.Errorf("%w: %w", connector.ErrTransactionLost, err)
	}
	return nil
}

func (c coordinator) RecoverAndCommit(ctx context.Context, txn string) error {
	return c.Commit(ctx, txn)
}

// Open lists the uncommitted transactions.
func (c coordinator) Open(context.Context, []string) ([]twophase.Open[string], error) {
	found, err := filepath.Glob(filepath.Join(c.dir, "*"+open))
	var left []twophase.Open[string]
	for _, path := range found {
		txn := strings.TrimSuffix(filepath.Base(path), open)
		if name, err := twophase.ParseName(txn); err == nil {
			left = append(left, twophase.Open[string]{Name: name, Txn: txn})
		}
	}
	return left, err
}

func (c coordinator) RecoverAndAbort(_ context.Context, txn string) error {
	return os.RemoveAll(filepath.Join(c.dir, txn+open)) // The file may be gone already.
}

func (c coordinator) Close() error { return nil }

// This sink writes each transaction to a file, and commits it with a rename. A production sink must also
// sync the directory, so that the rename survives a power failure; examples/ownsink does.
func ExampleSink() {
	dir, err := os.MkdirTemp("", "example")
	if err != nil {
		fmt.Println(err)
		return
	}
	defer os.RemoveAll(dir)
	err = runner.Run(context.Background(), "example", func(job *stream.Job) {
		job.Checkpoints(checkpoint.Options{Interval: time.Second, Dir: filepath.Join(dir, "checkpoints")})
		stream.To(stream.FromSlice(job, "in", []string{"a", "b"}), "files", Sink(filepath.Join(dir, "out")))
	}, runner.WithParallelism(1))
	if err != nil {
		fmt.Println(err)
		return
	}
	paths, _ := filepath.Glob(filepath.Join(dir, "out", "*.txt"))
	for _, path := range paths {
		text, _ := os.ReadFile(path)
		fmt.Print(string(text))
	}
	// Output:
	// a
	// b
}
