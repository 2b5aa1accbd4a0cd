package twophase_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/connector/twophase"
)

// The suffixes of uncommitted and of committed files.
const (
	openSuffix      = ".open"
	committedSuffix = ".txt"
)

// directory is a protocol that writes each transaction to a file and commits it by renaming the
// file. The handle is the name of the file without its suffix.
type directory string

func (d directory) path(txn, suffix string) string { return filepath.Join(string(d), txn+suffix) }

func (directory) HandleCodec() codec.Codec[string] { return codec.String() }
func (directory) Close() error                     { return nil }

func (d directory) NewParticipant(connector.SinkContext) (twophase.Participant[int, string], error) {
	return &fileParticipant{directory: d}, nil
}

func (d directory) NewCoordinator(connector.CommitterContext) (twophase.Coordinator[string], error) {
	return d, nil
}

func (d directory) Commit(_ context.Context, txn string) error {
	err := os.Rename(d.path(txn, openSuffix), d.path(txn, committedSuffix))
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if _, err := os.Stat(d.path(txn, committedSuffix)); err != nil {
		return fmt.Errorf("%w: %w", connector.ErrTransactionLost, err)
	}
	return nil
}

func (d directory) RecoverAndCommit(ctx context.Context, txn string) error { return d.Commit(ctx, txn) }

func (d directory) Open(context.Context, []string) (open []twophase.Open[string], err error) {
	entries, err := os.ReadDir(string(d))
	for _, e := range entries {
		if txn, ok := strings.CutSuffix(e.Name(), openSuffix); ok {
			name, err := twophase.ParseName(txn)
			if err != nil {
				return nil, err
			}
			open = append(open, twophase.Open[string]{Name: name, Txn: txn})
		}
	}
	return open, err
}

func (d directory) RecoverAndAbort(_ context.Context, txn string) error {
	return os.RemoveAll(d.path(txn, openSuffix))
}

func (d directory) read() (numbers []int, err error) {
	entries, err := os.ReadDir(string(d))
	for _, e := range entries {
		if !strings.HasSuffix(e.Name(), committedSuffix) {
			continue
		}
		text, err := os.ReadFile(d.path(e.Name(), ""))
		if err != nil {
			return nil, err
		}
		for field := range strings.FieldsSeq(string(text)) {
			n, err := strconv.Atoi(field)
			if err != nil {
				return nil, err
			}
			numbers = append(numbers, n)
		}
	}
	return numbers, err
}

type fileParticipant struct {
	directory
	file *os.File
}

func (p *fileParticipant) Begin(_ context.Context, name twophase.Name) (txn string, err error) {
	p.file, err = os.Create(p.path(name.String(), openSuffix))
	return name.String(), err
}

func (p *fileParticipant) Write(_ string, numbers []int, _ []int64) error {
	for _, n := range numbers {
		if _, err := fmt.Fprintln(p.file, n); err != nil {
			return err
		}
	}
	return nil
}

func (p *fileParticipant) Flush(context.Context, string) error { return nil }

func (p *fileParticipant) PreCommit(_ context.Context, txn string) (string, bool, error) {
	return txn, true, p.file.Close()
}

func (p *fileParticipant) Abort(ctx context.Context, txn string) error {
	return errors.Join(p.file.Close(), p.RecoverAndAbort(ctx, txn))
}

func TestAcceptance(t *testing.T) {
	connectortest.TestSink(t, func(t *testing.T) connectortest.SinkCase[int, twophase.Committable[string]] {
		d := directory(t.TempDir())
		t.Cleanup(func() {
			if open, err := d.Open(t.Context(), nil); len(open) > 0 || err != nil {
				t.Errorf("the transactions %v were neither committed nor aborted; error: %v", open, err)
			}
		})
		return connectortest.SinkCase[int, twophase.Committable[string]]{
			Sink:   func() connector.Sink[int, twophase.Committable[string]] { return twophase.Sink(d) },
			Record: func(n int) int { return n },
			Read:   d.read,
		}
	})
}
