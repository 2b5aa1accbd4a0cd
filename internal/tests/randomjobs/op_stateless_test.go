//go:build long

package randomjobs

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/weirstream/weir/stream"
)

func drawStateless(r *rand.Rand) operator {
	try := oneIn(r, 2)
	keep := func(v record) bool { return v.At%5 != 0 }
	spread := func(v record, emit func(record)) {
		for i := range v.At % 3 {
			emit(record{Key: (v.Key + v.At + i) % keys, At: v.At, Text: v.Text})
		}
	}
	return operator{
		about: fmt.Sprint("try ", try),
		build: func(s site) records {
			if !try {
				return stream.FlatMap(stream.Map(stream.Filter(s.in[0], keep), record.derived), spread)
			}
			kept := stream.TryFilter(s.in[0], func(v record) (bool, error) { return keep(v), nil })
			derived := stream.TryMap(kept, func(v record) (record, error) { return v.derived(), nil })
			return stream.TryFlatMap(derived, func(v record, emit func(record)) error {
				spread(v, emit)
				return nil
			})
		},
		check: func(o outcome) error {
			var want []record
			for _, v := range filtered(o.in[0], keep) {
				spread(v.derived(), func(v record) { want = append(want, v) })
			}
			return same(o.out, want)
		},
	}
}

func drawRoute(r *rand.Rand) operator {
	form := pick(r, "Rebalance", "ToOne", "PartitionBy")
	return operator{about: form, check: passesAll, build: func(s site) records {
		derived := stream.Map(s.in[0], record.derived)
		switch form {
		case "Rebalance":
			return stream.Rebalance(derived)
		case "ToOne":
			return stream.ToOne(derived)
		}
		return stream.PartitionBy(derived, func(v record, subtasks int) int { return int(v.At % int64(subtasks)) })
	}}
}

func drawUnion(*rand.Rand) operator {
	return operator{check: passesAll, build: func(s site) records {
		return stream.Map(stream.Union(s.in[0], s.in[1]), record.derived)
	}}
}

func drawAsync(r *rand.Rand) operator {
	if oneIn(r, 2) {
		return drawRetryLater(r)
	}
	withKey, unordered, limit := oneIn(r, 2), oneIn(r, 2), pick(r, 4, 100)
	opts := []stream.Option{stream.AsyncLimit(limit)}
	if unordered {
		opts = append(opts, stream.AsyncUnordered())
	}
	call := func(_ context.Context, v record) (record, error) {
		<-time.After(millis(v.At % 3))
		return v.derived(), nil
	}
	return operator{
		about: fmt.Sprint("keyed ", withKey, ", unordered ", unordered, ", limit ", limit),
		check: passesAll,
		build: func(s site) records {
			if withKey {
				return stream.KeyedAsyncMap(byKey(s.in[0]), s.id, call, opts...)
			}
			return stream.AsyncMap(s.in[0], s.id, call, opts...)
		},
	}
}
