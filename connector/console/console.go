// Package console provides a sink that prints records as lines of text, for inspecting a stream.
package console

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"io/fs"
	"strconv"
	"strings"
	"sync"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/printable"
)

// Sink returns an at-least-once sink that writes each record to w as a line "label:subtask> value",
// or "subtask> value" if label is empty. The value is formatted with %v, and subtasks are numbered
// from 0.
//
// Each batch is one call of w.Write, so lines from different subtasks do not interleave. If other
// code also writes to w, w must be safe for concurrent use. If w is a terminal, control characters
// other than newlines and tabs are escaped.
func Sink[T any](w io.Writer, label string) connector.Sink[T, connector.NoCommit] {
	if isTerminal(w) {
		w = printable.Writer(w)
	}
	return &sink[T]{w: w, label: label}
}

func isTerminal(w io.Writer) bool {
	f, ok := w.(interface{ Stat() (fs.FileInfo, error) })
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode()&fs.ModeCharDevice != 0
}

type sink[T any] struct {
	mu    sync.Mutex
	w     io.Writer
	label string
}

// InProcess implements connector.ProcessBound.
func (s *sink[T]) InProcess() (reason string, ok bool) {
	switch s.w.(type) {
	case *bytes.Buffer, *strings.Builder:
		return "it writes to a buffer in the memory of the process", true
	}
	return "", false
}

// KeepsNoOutput tells package runner that a job needs no checkpoints for the sake of this sink.
func (s *sink[T]) KeepsNoOutput() {}

func (s *sink[T]) Delivery() connector.Delivery { return connector.AtLeastOnce }

func (s *sink[T]) CommittableCodec() codec.Codec[connector.NoCommit] {
	return connector.NoCommitCodec{}
}

func (s *sink[T]) NewCommitter(connector.CommitterContext) (connector.Committer[connector.NoCommit], error) {
	return nil, nil
}

func (s *sink[T]) NewWriter(ctx connector.SinkContext) (connector.Writer[T, connector.NoCommit], error) {
	prefix := strconv.Itoa(ctx.Subtask()) + "> "
	if s.label != "" {
		prefix = s.label + ":" + prefix
	}
	return &writer[T]{sink: s, prefix: prefix}, nil
}

type writer[T any] struct {
	sink   *sink[T]
	prefix string
	buf    []byte
}

func (w *writer[T]) Write(vals []T, _ []int64) error {
	w.buf = w.buf[:0]
	for _, v := range vals {
		w.buf = append(w.buf, w.prefix...)
		w.buf = fmt.Append(w.buf, v)
		w.buf = append(w.buf, '\n')
	}
	w.sink.mu.Lock()
	defer w.sink.mu.Unlock()
	if _, err := w.sink.w.Write(w.buf); err != nil {
		return fmt.Errorf("console sink: %w", err)
	}
	return nil
}

func (w *writer[T]) Flush(context.Context) error                   { return nil }
func (w *writer[T]) PreCommit(int64) ([]connector.NoCommit, error) { return nil, nil }
func (w *writer[T]) Committed(int64) error                         { return nil }
func (w *writer[T]) Close() error                                  { return nil }
