//go:build long && linux && !race

package largestate

import (
	"errors"
	"iter"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// record is stored with its text. A record with a negative N is a query instead.
type record struct {
	Key, N int64
	Text   []byte
}

func (r record) key() int64 { return r.Key }

// newRecord returns a record whose text does not compress.
func newRecord(key, n int64, size int) record {
	r, random := record{key, n, make([]byte, size)}, rand.NewPCG(uint64(n), 0)
	for i := range r.Text {
		r.Text[i] = byte(random.Uint64())
	}
	return r
}

// weight is what a stored record adds to the sum of the results.
func (r record) weight() int64 { return r.N + int64(len(r.Text)) }

// keeper stores records with add, and answers a query with the weight of each record of all.
type keeper struct {
	add func(record) error
	all iter.Seq[record]
	err func() error
}

func (k *keeper) Process(ctx *stream.Ctx[int64, int64], r record) error {
	if r.N >= 0 {
		return k.add(r)
	}
	for r := range k.all {
		ctx.Emit(r.weight())
	}
	return k.err()
}

func inMap(r *state.Registry) *keeper {
	m := state.MapIn[string, record](r, "records")
	return &keeper{func(r record) error { return m.Put(strconv.FormatUint(uint64(r.N)*0x9e3779b97f4a7c15, 16), r) }, m.Values(), m.Err}
}

func inList(r *state.Registry) *keeper {
	l := state.ListIn[record](r, "records")
	return &keeper{l.Add, l.All(), l.Err}
}

// inValue stores one value that grows.
func inValue(r *state.Registry) *keeper {
	v := state.ValueIn[record](r, "records")
	var failed error
	return &keeper{func(r record) error {
		old, err := v.Get()
		return errors.Join(err, v.Set(record{r.Key, old.N + r.N, append(old.Text, r.Text...)}))
	}, func(yield func(record) bool) {
		var r record
		r, failed = v.Get()
		yield(r)
	}, func() error { return failed }}
}

// hold stores the records of a stream in state of a shape, and emits their weights for the queries that end
// the stream. If extended is true, a function has another state, so a restore must convert its files.
func hold(in stream.Stream[record], shape string, extended bool) stream.Stream[int64] {
	only := func(queries bool) stream.Keyed[int64, record] {
		return stream.KeyBy(stream.Filter(in, func(r record) bool { return r.N < 0 == queries }), record.key)
	}
	switch shape {
	case "window":
		return stream.ApplySeq(only(false), "hold", window.Session(time.Hour), func(_ int64, _ window.Span, all iter.Seq[record], emit func(int64)) error {
			for r := range all {
				emit(r.weight())
			}
			return nil
		})
	case "window-join":
		return stream.WindowJoin(stream.Connect(only(true), only(false)), "hold", window.Tumbling(time.Hour), func(_, r record) int64 { return r.weight() })
	case "join":
		return stream.IntervalJoin(stream.Connect(only(false), only(true)), "hold", 0, time.Hour, func(r, _ record) int64 { return r.weight() })
	}
	return stream.Process(stream.KeyBy(in, record.key), "hold", func(r *state.Registry) *keeper {
		if extended {
			state.ValueIn[bool](r, "added")
		}
		return map[string]func(*state.Registry) *keeper{"map": inMap, "list": inList, "value": inValue}[shape](r)
	})
}
