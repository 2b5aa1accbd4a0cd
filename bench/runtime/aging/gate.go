package main

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
)

// gate connects the steps with the source.
type gate struct {
	// allowed is the number of records that the generator may emit, and emitted the number that the source has.
	allowed, emitted atomic.Int64
	failing          atomic.Bool
	wake             atomic.Pointer[func()]
	// opened is when the last step allowed its last record. Only the steps use it.
	opened time.Time
}

func (g *gate) allow(records int64) {
	g.allowed.Store(records)
	g.wakeReader()
}

// fail makes the next poll of the generator fail.
func (g *gate) fail() {
	g.failing.Store(true)
	g.wakeReader()
}

func (g *gate) wakeReader() {
	if wake := g.wake.Load(); wake != nil {
		(*wake)()
	}
}

// gated is a generator that emits only the records that its gate allows.
type gated struct {
	*datagen.Sequence[Record]
	gate     *gate
	generate func(int64) Record
}

func (g gated) NewReader(ctx connector.ReaderContext) (connector.Reader[Record, datagen.Split], error) {
	wake := ctx.Wake
	g.gate.wake.Store(&wake)
	inner, err := g.Sequence.NewReader(ctx)
	return &reader{Reader: inner, gate: g.gate, generate: g.generate}, err
}

type reader struct {
	connector.Reader[Record, datagen.Split]
	gate     *gate
	generate func(int64) Record
	splits   []datagen.Split
}

func (r *reader) AddSplits(splits []datagen.Split) error {
	r.splits = append(r.splits, splits...)
	return nil
}

func (r *reader) Snapshot(int64) ([]datagen.Split, error) { return slices.Clone(r.splits), nil }

func (r *reader) Poll(out *connector.Output[Record]) (connector.Status, error) {
	if r.gate.failing.Swap(false) {
		return connector.Nothing, errors.New("the benchmark restarts the job")
	}
	allowed := r.gate.allowed.Load()
	if len(r.splits) == 0 || r.splits[0].Next >= allowed {
		return connector.Nothing, nil
	}
	s := &r.splits[0]
	out.SetSplit(s.SplitID())
	for ; s.Next < allowed && out.Room() > 0; s.Next++ {
		out.Emit(r.generate(s.Next))
	}
	r.gate.emitted.Store(s.Next)
	return connector.More, nil
}
