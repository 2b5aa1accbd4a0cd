//go:build long

package randomjobs

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

type row = table.Upsert[int64, record]

// drawTable passes its input on, and also writes a table: the records that are no multiple of 3 in time, each joined
// with the sum of the ids of its key.
func drawTable(*rand.Rand) operator {
	keep := func(v record) bool { return v.At%3 != 0 }
	withSum := func(v record, sum int64) record { return record{Key: v.Key, Text: fmt.Sprint(v.ID, " of ", sum)} }
	return operator{
		build: func(s site) records {
			all := table.Latest(stream.KeyBy(s.in[0], record.id), s.id)
			sums := table.GroupBy(all, s.id+"-sums", record.key, agg.Sum(record.id))
			kept := table.Filter(all, func(_ int64, v record) bool { return keep(v) })
			joined := table.JoinOn(kept, sums, s.id+"-join", func(v record) (int64, bool) { return v.Key, true }, withSum)
			table.To(joined, s.id+"-table", s.rows)
			return stream.Map(s.in[0], record.derived)
		},
		check: func(o outcome) error {
			got := map[int64]record{}
			for _, u := range o.rows {
				if u.Value == nil {
					return fmt.Errorf("the row %d was deleted", u.Key)
				}
				got[u.Key] = *u.Value
			}
			var sums [keys]int64
			for _, v := range o.in[0] {
				sums[v.Key] += v.ID
			}
			want := mapped(filtered(o.in[0], keep), func(v record) record { return withSum(v, sums[v.Key]) })
			return errors.Join(passesAll(o), same(slices.Collect(maps.Values(got)), want))
		},
	}
}

// drawLookup joins each record with the value of its key, from a source without event time that is loaded first.
func drawLookup(r *rand.Rand) operator {
	form := pick(r, "LatestJoin", "LeftLatestJoin", "Enrich", "BroadcastProcess", "KeyedBroadcastProcess")
	var values []record
	for key := range int64(keys) {
		values = append(values, record{ID: 100 + key, Key: key})
	}
	op := operator{about: form, loadsFirst: true}
	op.build = func(s site) records {
		first, second := s.in[0], s.load(values)
		s.in = []records{first, second}
		switch form {
		case "LatestJoin":
			return stream.LatestJoin(s.connected(), s.id, stream.KeepForever, innerPair)
		case "LeftLatestJoin":
			return stream.LeftLatestJoin(s.connected(), s.id, stream.KeepForever, leftPair)
		case "Enrich":
			return table.Enrich(byKey(first), table.Latest(byKey(second), s.id+"-latest"), s.id, leftPair)
		case "BroadcastProcess":
			in := stream.Connect(first, stream.Broadcast(second))
			return stream.BroadcastProcess(in, s.id, newLookup[stream.NoKey])
		}
		in := stream.Connect(byKey(first), stream.Broadcast(second))
		return stream.KeyedBroadcastProcess(in, s.id, newLookup[int64])
	}
	op.check = func(o outcome) error {
		want := mapped(o.in[0], func(v record) record {
			return record{Key: v.Key, At: v.At, Text: innerPair(v, values[v.Key]).Text}
		})
		return same(o.out, want)
	}
	return op
}

// lookup is a latest join in broadcast state.
type lookup[K comparable] struct {
	values state.Broadcast[int64, record]
}

func newLookup[K comparable](r *state.Registry) *lookup[K] {
	return &lookup[K]{state.BroadcastIn[int64, record](r, "values")}
}

func (l *lookup[K]) ProcessBroadcast(_ *stream.Ctx[K, record], v record) error {
	return l.values.Put(v.Key, v)
}

func (l *lookup[K]) Process(c *stream.Ctx[K, record], v record) error {
	value, _, err := l.values.Get(v.Key)
	c.Emit(innerPair(v, value))
	return err
}
