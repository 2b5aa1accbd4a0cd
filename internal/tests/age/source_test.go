//go:build long && cgo && !race

package age

import (
	"encoding/hex"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
)

// record is the input and the output of every job, because each further type compiles the operators again.
type record struct {
	// Key is distinct for each N.
	Key string
	N   int64
	// Deleted is true for a record that deletes the row of its key from a table.
	Deleted bool
}

func (r record) key() string   { return r.Key }
func (r record) number() int64 { return r.N }
func (r record) deleted() bool { return r.Deleted }
func (r record) even() bool    { return r.N%2 == 0 }
func (r record) odd() bool     { return r.N%2 == 1 }

// text returns hexadecimal digits that look random and depend only on n. length must be even.
func text(n int64, length int) string {
	random := rand.NewPCG(uint64(n), 1)
	raw := make([]byte, length/2)
	var bits uint64
	for i := range raw {
		if i%8 == 0 {
			bits = random.Uint64()
		}
		raw[i] = byte(bits >> (i % 8 * 8))
	}
	return hex.EncodeToString(raw)
}

// generator is a source of the records 0, 1, 2 and so on, which emits a record once the test has released it. The
// event time is the time of the clock. Unlike streamtest.Source, it keeps no records, which would count as memory.
type generator struct {
	*datagen.Sequence[record]
	keyBytes int

	mu       sync.Mutex
	released int64
	wake     func()
}

func newGenerator(keyBytes int) *generator {
	g := &generator{keyBytes: keyBytes, wake: func() {}}
	g.Sequence = datagen.Source(-1, g.record, datagen.Millis(func(int64) int64 { return time.Now().UnixMilli() }))
	return g
}

func (g *generator) record(n int64) record { return record{Key: text(n, g.keyBytes), N: n} }

// release lets the source emit the records before end.
func (g *generator) release(end int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.released = end
	g.wake()
}

func (g *generator) end() int64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.released
}

// NewReader supports one subtask.
func (g *generator) NewReader(ctx connector.ReaderContext) (connector.Reader[record, datagen.Split], error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.wake = ctx.Wake
	inner, err := g.Sequence.NewReader(ctx)
	return &generatorReader{Reader: inner, source: g}, err
}

type generatorReader struct {
	connector.Reader[record, datagen.Split]
	source *generator
	splits []datagen.Split
}

func (r *generatorReader) AddSplits(splits []datagen.Split) error {
	r.splits = append(r.splits, splits...)
	return nil
}

func (r *generatorReader) Snapshot(int64) ([]datagen.Split, error) {
	return slices.Clone(r.splits), nil
}

func (r *generatorReader) Poll(out *connector.Output[record]) (connector.Status, error) {
	end := r.source.end()
	if len(r.splits) == 0 || r.splits[0].Next >= end {
		return connector.Nothing, nil
	}
	split, now := &r.splits[0], time.Now().UnixMilli()
	out.SetSplit(split.SplitID())
	for ; split.Next < end && out.Room() > 0; split.Next++ {
		out.EmitAt(r.source.record(split.Next), now)
	}
	return connector.More, nil
}
