//go:build long

package randomjobs

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/stream"
)

// The order of arrival decides the results of the operators in this file, so their checks hold for every order.

func drawDedupe(*rand.Rand) operator {
	const ttl = 24 * time.Hour
	identity := func(v record) int64 { return v.At/4*keys + v.Key }
	return operator{
		build: func(s site) records { return stream.Dedupe(stream.KeyBy(s.in[0], identity), s.id, ttl) },
		check: func(o outcome) error {
			o.doubt = 0 // The wall clock does not depend on the watermark.
			return checkDedupe(o, identity, ttl.Milliseconds()+1)
		},
	}
}

func drawEventTimeDedupe(r *rand.Rand) operator {
	ttl, lateness := 1+r.Int64N(8), pick[int64](r, 0, 0, 10)
	return operator{
		about: fmt.Sprint("ttl ", ttl, ", lateness ", lateness),
		timed: true,
		build: func(s site) records {
			opts := s.lateOptions(stream.DedupeInEventTime(), stream.AllowedLateness(millis(lateness)))
			return s.divertLate(stream.Dedupe(byKey(s.in[0]), s.id, millis(ttl), opts...))
		},
		check: func(o outcome) error { return checkDedupe(o, record.key, ttl) },
	}
}

// checkDedupe checks that each record has a result of its key within ttl, and that no result has another.
func checkDedupe(o outcome, key func(record) int64, ttl int64) error {
	passed := grouped(o.out, key)
	near := func(v record) int {
		return len(filtered(passed[key(v)], func(p record) bool { return max(p.At-v.At, v.At-p.At) < ttl }))
	}
	return errors.Join(
		none("results that are not in the input", minus(o.out, o.in[0])),
		// A record behind the watermark passes although an earlier record within ttl may be forgotten.
		none("duplicates", filtered(o.out, func(v record) bool { return v.At > o.doubt && near(v) > 1 })),
		none("lost records", filtered(o.in[0], func(v record) bool { return near(v) == 0 })),
	)
}

func numberResult(key, n int64) record { return record{Key: key, Text: strconv.FormatInt(n, 10)} }

// number returns the n of a numberResult, and 0 for any other record.
func (v record) number() int64 {
	n, _ := strconv.ParseInt(v.Text, 10, 64)
	return n
}

// drawRunning sums the ids of each key. The difference between two successive sums is the id of the record between
// them.
func drawRunning(r *rand.Rand) operator {
	form := pick(r, "Reduce", "RunningAggregate", "ReduceOf")
	opts := pick(r, nil, []stream.Option{stream.TimeToLive(24 * time.Hour)})
	return operator{
		about: fmt.Sprint(form, ", time to live ", opts != nil),
		build: func(s site) records {
			if form == "ReduceOf" {
				return runningBigSum(s, opts)
			}
			if form == "RunningAggregate" {
				anyInput := append([]stream.Option{stream.Intended()}, opts...) // The input can have results that repeat.
				return stream.RunningAggregate(byKey(s.in[0]), s.id, agg.Sum(record.id), numberResult, anyInput...)
			}
			add := func(a, b record) record { return numberResult(a.Key, a.number()+b.number()) }
			return stream.Reduce(byKey(stream.Map(s.in[0], record.derived)), s.id, add, opts...)
		},
		check: func(o outcome) error {
			slices.SortFunc(o.out, func(a, b record) int { return cmp.Compare(a.number(), b.number()) })
			var sums [keys]int64
			for i, v := range o.out {
				o.out[i].Text = strconv.FormatInt(v.number()-sums[v.Key], 10)
				sums[v.Key] = v.number()
			}
			return passesAll(o)
		},
	}
}

// drawTop ranks by id. The last ranking of each key must have its three greatest ids.
func drawTop(r *rand.Rand) operator {
	form := pick(r, "RunningTop", "RunningTopFunc")
	byID := func(a, b record) int { return cmp.Compare(a.ID, b.ID) }
	ranking := func(key int64, top []record) record {
		return record{Key: key, Text: fmt.Sprint(mapped(top, record.id))}
	}
	return operator{
		about: form,
		build: func(s site) records {
			if form == "RunningTop" {
				return stream.RunningTop(byKey(s.in[0]), s.id, 3, record.id, ranking)
			}
			return stream.RunningTopFunc(byKey(s.in[0]), s.id, 3, byID, ranking)
		},
		check: func(o outcome) error {
			var got, want []record
			for key, results := range grouped(o.out, record.key) {
				got = append(got, record{Key: key, Text: slices.MaxFunc(results, byID).Text})
			}
			for key, all := range grouped(o.in[0], record.key) {
				slices.SortFunc(all, func(a, b record) int { return byID(b, a) })
				want = append(want, ranking(key, all[:min(3, len(all))]))
			}
			return same(got, want)
		},
	}
}
