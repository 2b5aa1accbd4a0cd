package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/twophase"
)

// A transaction is a file, and its commit is a rename from the first suffix to the second.
const (
	openSuffix      = ".open"
	committedSuffix = ".txt"
)

// committable is what checkpoints store of a transaction. Its handle is the file's name without a suffix.
type committable = twophase.Committable[string]

// newSink returns a sink that writes lines to files in dir, exactly once.
func newSink(dir string) connector.Sink[string, committable] { return twophase.Sink(protocol{dir}) }

// protocol creates one participant for each subtask, and one coordinator.
type protocol struct{ dir string }

func (protocol) HandleCodec() codec.Codec[string] { return codec.String() }

func (p protocol) NewParticipant(connector.SinkContext) (twophase.Participant[string, string], error) {
	return &participant{dir: p.dir}, os.MkdirAll(p.dir, 0o755)
}

func (p protocol) NewCoordinator(connector.CommitterContext) (twophase.Coordinator[string], error) {
	return coordinator(p), os.MkdirAll(p.dir, 0o755)
}

// participant performs the first phase: it writes the files of one subtask, one for each checkpoint.
type participant struct {
	dir string
	// file is nil between two transactions.
	file *os.File
	buf  *bufio.Writer
}

func (p *participant) Begin(_ context.Context, name twophase.Name) (txn string, err error) {
	p.file, err = os.Create(filepath.Join(p.dir, name.String()+openSuffix))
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

// PreCommit promises that any process can commit the file, even after a power failure.
func (p *participant) PreCommit(_ context.Context, txn string) (string, bool, error) {
	return txn, true, errors.Join(p.Close(), syncDir(p.dir))
}

func (p *participant) Abort(_ context.Context, txn string) error {
	return errors.Join(p.Close(), os.RemoveAll(filepath.Join(p.dir, txn+openSuffix)))
}

// Close deletes nothing, because a checkpoint may list the files that are pre-committed.
func (p *participant) Close() error {
	if p.file == nil {
		return nil
	}
	err := p.file.Close()
	p.file = nil
	return err
}

// coordinator performs the second phase: it publishes the files of a checkpoint once that is complete.
type coordinator struct{ dir string }

// Commit is idempotent, because the process may crash before a checkpoint records the commit.
func (c coordinator) Commit(_ context.Context, txn string) error {
	committed := filepath.Join(c.dir, txn+committedSuffix)
	err := os.Rename(filepath.Join(c.dir, txn+openSuffix), committed)
	if errors.Is(err, fs.ErrNotExist) {
		_, err = os.Stat(committed) // The file is either already committed or lost.
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%w: %w", connector.ErrTransactionLost, err)
	case err != nil:
		return err
	}
	return syncDir(c.dir)
}

// RecoverAndCommit commits a transaction of the restored checkpoint.
func (c coordinator) RecoverAndCommit(ctx context.Context, txn string) error {
	return c.Commit(ctx, txn)
}

// Open lists the uncommitted transactions. Package twophase selects those that a crash has left behind.
func (c coordinator) Open(context.Context, []string) (open []twophase.Open[string], err error) {
	entries, err := os.ReadDir(c.dir)
	for _, entry := range entries {
		txn, isOpen := strings.CutSuffix(entry.Name(), openSuffix)
		if name, err := twophase.ParseName(txn); isOpen && err == nil {
			open = append(open, twophase.Open[string]{Name: name, Txn: txn})
		}
	}
	return open, err
}

// RecoverAndAbort discards such a transaction, whose records the job writes again. The file may be gone already.
func (c coordinator) RecoverAndAbort(_ context.Context, txn string) error {
	return os.RemoveAll(filepath.Join(c.dir, txn+openSuffix))
}

func (coordinator) Close() error { return nil }

// syncDir makes the names of the files in dir durable. Windows has no such call.
func syncDir(dir string) error {
	if runtime.GOOS == "windows" {
		return nil
	}
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
