package funcsource

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/jobcontext"
)

// Split is the only split of a source. It has no position, so snapshots do not store it.
type Split struct{ _ struct{} }

// SplitID returns "records".
func (Split) SplitID() string { return "records" }

// source is the part of connector.Source that both forms share.
type source struct{ config config }

// Bounded returns false.
func (*source) Bounded() bool { return false }

// SplitCodec implements [connector.Source].
func (*source) SplitCodec() codec.Codec[Split] { return noBytes{} }

// EnumeratorCodec implements [connector.Source]. The enumerator has no state either.
func (*source) EnumeratorCodec() codec.Codec[Split] { return noBytes{} }

// NewEnumerator implements [connector.Source].
func (s *source) NewEnumerator(ctx connector.EnumeratorContext[Split], _ *Split) (connector.Enumerator[Split, Split], error) {
	if err := s.check(ctx.Context(), ctx.Config()); err != nil {
		return nil, err
	}
	connector.DeclareAcknowledgments(ctx.Context())
	if s.config.maxDeliveries > 0 {
		jobcontext.From(ctx.Context()).LimitFailures(s.config.failureLimit())
	}
	return enumerator{ctx}, nil
}

// AppendEvent implements [connector.EventCodec].
func (*source) AppendEvent(dst []byte, _ any) ([]byte, error) { return dst, nil }

// DecodeEvent implements [connector.EventCodec].
func (*source) DecodeEvent([]byte) (any, error) { return checkpointRequest{}, nil }

// check returns a fatal error if the job could never acknowledge a record.
func (s *source) check(ctx context.Context, job connector.Config) error {
	switch {
	case connector.IsDryRun(ctx):
		return connector.Fatal(errors.New("a dry run cannot use a source of package funcsource, because it would take records " +
			"that belong to the production job: check the change with weir check, or test it with package streamtest"))
	case job.CheckpointInterval == 0:
		return connector.Fatal(errors.New("a source of package funcsource acknowledges records after a checkpoint, but the job takes none: " +
			"set --checkpoint-dir, and do not set --checkpoint-interval to 0"))
	}
	return s.config.err
}

// checkpointRequest is the only event. The reader sends it after it has emitted a record that waits for a checkpoint.
type checkpointRequest struct{}

// enumerator gives the split to each new reader of the first subtask, and passes on that reader's requests.
type enumerator struct {
	ctx connector.EnumeratorContext[Split]
}

func (e enumerator) AddReader(subtask int) error {
	if subtask == 0 {
		return e.ctx.Assign(subtask, Split{})
	}
	return e.ctx.Assign(subtask)
}

func (e enumerator) HandleSourceEvent(int, any) error {
	connector.RequestCheckpoint(e.ctx.Context())
	return nil
}

func (enumerator) Start() error                         { return nil }
func (enumerator) HandleSplitRequest(int, string) error { return nil }
func (enumerator) AddSplitsBack([]Split, int) error     { return nil }
func (enumerator) Snapshot(int64) (Split, error)        { return Split{}, nil }
func (enumerator) CheckpointComplete(int64) error       { return nil }
func (enumerator) Close() error                         { return nil }

// noBytes stores nothing. Its format keeps the source from adopting the state of another source with the same id.
type noBytes struct{}

func (noBytes) Format() codec.Format                       { return codec.Format{ID: "weir.funcsource", Version: 1} }
func (noBytes) Append(dst []byte, _ Split) ([]byte, error) { return dst, nil }

func (noBytes) Decode(src []byte) (Split, error) {
	if len(src) > 0 {
		return Split{}, fmt.Errorf("the stored state of the source has %d bytes, but must be empty", len(src))
	}
	return Split{}, nil
}
