//go:build long

package randomjobs

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/weirstream/weir/internal/testutil/jointest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

func (v record) joined() jointest.Record {
	return jointest.Record{Key: v.Key, At: v.At, Text: v.name()}
}

// pair is the result of a join. Its text is that of jointest.Result.
func pair(a, b *record) record {
	names := [2]string{"-", "-"}
	for i, v := range []*record{a, b} {
		if v != nil {
			names[i] = v.name()
		}
	}
	return record{Key: cmp.Or(a, b).Key, Text: names[0] + "+" + names[1]}
}

func innerPair(a, b record) record         { return pair(&a, &b) }
func leftPair(a record, b *record) record  { return pair(&a, b) }
func rightPair(a *record, b record) record { return pair(a, &b) }

// joinAll returns the results of a model for inputs without late records.
func joinAll(m jointest.Model, keepFirstTime bool, inputs ...[]jointest.Record) []record {
	var results []jointest.Result
	for input, all := range inputs {
		for _, v := range all {
			pairs, _ := m.Push(input, v, watermark.None)
			results = append(results, pairs...)
		}
	}
	results = append(results, m.Advance(watermark.None, watermark.End)...)
	return mapped(results, func(p jointest.Result) record {
		first := cmp.Or(p.First, p.Second)
		if keepFirstTime {
			p.At = first.At
		}
		return record{Key: first.Key, At: p.At, Text: p.Text()}
	})
}

func drawIntervalJoin(r *rand.Rand, keepFirstTime bool) operator {
	lower := pick[int64](r, -30, -5, 0, 0, 20, 50)
	upper := lower + 5 + r.Int64N(10)
	form := pick(r, "inner", "inner", "inner", "left", "right", "full")
	outer := [2]bool{form == "left" || form == "full", form == "right" || form == "full"}
	op := operator{about: fmt.Sprint(form, " from ", lower, " to ", upper), timed: true}
	op.build = func(s site) records {
		in, from, to, opts := s.connected(), millis(lower), millis(upper), s.lateOptions()
		if keepFirstTime {
			opts = append(opts, stream.KeepFirstTime())
		}
		switch form {
		case "left":
			return s.divertLate(stream.LeftIntervalJoin(in, s.id, from, to, leftPair, opts...))
		case "right":
			return s.divertLate(stream.RightIntervalJoin(in, s.id, from, to, rightPair, opts...))
		case "full":
			return s.divertLate(stream.FullIntervalJoin(in, s.id, from, to, pair, opts...))
		}
		return s.divertLate(stream.IntervalJoin(in, s.id, from, to, innerPair, opts...))
	}
	op.check = func(o outcome) error {
		m := &jointest.Interval{Lower: lower, Upper: upper, Outer: outer}
		want := joinAll(m, keepFirstTime, mapped(o.in[0], record.joined), mapped(o.in[1], record.joined))
		if form == "inner" { // A record exactly at the watermark is not late, but can miss partners.
			return sameExceptMissing(o.doubt, o.out, want)
		}
		return same(o.out, want)
	}
	if keepFirstTime {
		op.delay = max(upper, 0) + 1
		if outer[1] {
			op.delay = max(op.delay, 1-lower)
		}
	}
	return op
}

// sameExceptMissing is like same, but the results up to an event time may be missing.
func sameExceptMissing(until int64, got, want []record) error {
	return errors.Join(
		none("missing results", after(until, minus(want, got))),
		none("unexpected results", minus(got, want)),
	)
}

// drawTemporalJoin names a version by its time, because the order of arrival decides between versions of one time.
func drawTemporalJoin(r *rand.Rand) operator {
	left, retention := oneIn(r, 2), pick[int64](r, 0, 10, 60)
	lateness := map[int64]int64{0: 100, 60: 5}[retention]
	if left { // Each retention thus occurs without a lateness too.
		lateness = 0
	}
	// Without a retention, a late version can revive a deleted key.
	deleted := func(v record) bool { return retention > 0 && v.At%7 == 0 }
	join := func(a record, version *record) record {
		if version == nil {
			return pair(&a, nil)
		}
		return pair(&a, &record{ID: version.At})
	}
	return operator{
		about: fmt.Sprint("left ", left, ", retention ", retention, ", lateness ", lateness),
		timed: true,
		build: func(s site) records {
			keep := cmp.Or(millis(retention), stream.KeepForever)
			opts := s.lateOptions(stream.DeleteWhen(deleted), stream.AllowedLateness(millis(lateness)))
			if left {
				return s.divertLate(stream.LeftTemporalJoin(s.connected(), s.id, keep, join, opts...))
			}
			inner := func(a, version record) record { return join(a, &version) }
			return s.divertLate(stream.TemporalJoin(s.connected(), s.id, keep, inner, opts...))
		},
		check: func(o outcome) error {
			// A late version applies to the results that follow it.
			versions := mapped(slices.Concat(o.in[1], o.late[1]), func(v record) jointest.Record {
				return jointest.Record{Key: v.Key, At: v.At, Text: fmt.Sprint(v.At), Deleted: deleted(v)}
			})
			m := &jointest.Temporal{Left: left, Retention: retention}
			want := joinAll(m, false, mapped(o.in[0], record.joined), versions)
			if len(o.late[1]) == 0 {
				return same(o.out, want)
			}
			return same(after(o.doubt, o.out), after(o.doubt, want))
		},
	}
}

func drawWindowJoin(r *rand.Rand) operator {
	size := 3 + r.Int64N(15)
	windows := window.Tumbling(millis(size))
	if size%3 == 0 {
		windows = customTumbling(size)
	}
	return operator{
		about: fmt.Sprint(windows, " of size ", size),
		timed: true,
		build: func(s site) records {
			return s.divertLate(stream.WindowJoin(s.connected(), s.id, windows, innerPair, s.lateOptions()...))
		},
		check: func(o outcome) error {
			var want []record
			for _, a := range o.in[0] {
				for _, b := range o.in[1] {
					if a.Key == b.Key && a.At/size == b.At/size {
						want = append(want, record{Key: a.Key, At: (a.At/size+1)*size - 1, Text: innerPair(a, b).Text})
					}
				}
			}
			return same(o.out, want)
		},
	}
}
