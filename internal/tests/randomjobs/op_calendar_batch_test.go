//go:build long

package randomjobs

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/testutil/windowtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

func drawWeeksOrBatches(r *rand.Rand) operator {
	return pick(r, drawWeeks, drawFirstAndLast, drawBatches)(r)
}

// randomWeeks returns weeks of which one ends within the first rounds of the input. The epoch is on a Thursday.
func randomWeeks(r *rand.Rand) windowtest.Setup {
	const day, week = 24 * time.Hour, 7 * 24 * 3_600_000
	bound := origin + r.Int64N(3*roundLength)
	firstDay, hoursAhead := time.Weekday(r.IntN(7)), r.IntN(25)-12
	offset := time.Duration(time.Thursday-firstDay)*day + time.Duration(hoursAhead)*time.Hour + millis(bound)
	return windowtest.Setup{
		Assigner: window.Weeks(time.FixedZone("zone", hoursAhead*3600), firstDay, window.Offset(offset)),
		WindowsOf: func(_ windowtest.Record, at int64) []window.Span {
			start := bound - week + (at-bound+week)/week*week
			return []window.Span{{Start: start, End: start + week}}
		},
	}
}

func drawWeeks(r *rand.Rand) operator {
	w := windows{Setup: randomWeeks(r), form: pick(r, "Aggregate", "Apply")}
	w.Lateness = pick[int64](r, 0, 10)
	return operator{about: fmt.Sprint(w.form, " of ", w.Assigner), build: w.build, check: w.check, timed: true}
}

// drawFirstAndLast has both aggregators beside the ids of the window, which the model of windows checks. Records with
// the same time are ordered by their first field, the id.
func drawFirstAndLast(r *rand.Rand) operator {
	w := windows{Setup: windowtest.RandomSetupFor(r, func(v record) time.Duration { return millis(v.gap()) })}
	for !w.timed() {
		w.Setup = windowtest.RandomSetupFor(r, func(v record) time.Duration { return millis(v.gap()) })
	}
	w.Trigger = nil
	type ends struct {
		First, Last record
		IDs         []int64
	}
	fields := agg.Fields(
		agg.Into(func(e *ends) *record { return &e.First }, agg.First(record.time)),
		agg.Into(func(e *ends) *record { return &e.Last }, agg.Last(record.time)),
		agg.Into(func(e *ends) *[]int64 { return &e.IDs }, agg.Collect(record.id)),
	)
	result := func(key int64, span window.Span, e ends) record {
		return windowResult(key, span, append([]int64{e.First.ID, e.Last.ID}, e.IDs...))
	}
	return operator{
		about: fmt.Sprint("First and Last of ", w.Assigner, ", lateness ", w.Lateness),
		timed: true,
		delay: w.delay(),
		build: func(s site) records {
			opts := s.lateOptions(w.Options()...)
			return s.divertLate(stream.Aggregate(byKey(s.in[0]), s.id, w.Assigner, fields, result, opts...))
		},
		check: func(o outcome) error {
			o.out = slices.Clone(o.out)
			for i, v := range o.out {
				span, ids := v.window()
				members := filtered(o.in[0], func(in record) bool { return slices.Contains(ids[2:], in.ID) })
				if want := firstAndLast(members); !slices.Equal(ids[:2], want) {
					return fmt.Errorf("%v should begin with the ids %v", v, want)
				}
				o.out[i].Text = windowResult(v.Key, span, ids[2:]).Text
			}
			return w.check(o)
		},
	}
}

func firstAndLast(members []record) (ids []int64) {
	if len(members) == 0 {
		return nil
	}
	slices.SortFunc(members, func(a, b record) int { return cmp.Compare(a.ID, b.ID) })
	byTime := func(a, b record) int { return cmp.Compare(a.At, b.At) }
	return []int64{slices.MinFunc(members, byTime).ID, slices.MaxFunc(members, byTime).ID}
}

// drawBatches checks that each record is in one batch, and that no batch is too large. If no deadline passes in the life
// of the job, only one batch of each key is not full.
func drawBatches(r *rand.Rand) operator {
	const never = 1000 * time.Hour
	size, wait := 1+r.IntN(6), pick(r, 3*ms, 5*time.Second, never)
	w := windows{form: pick(r, "Aggregate", "Apply", "ApplyAll"), purging: true, Setup: windowtest.Setup{
		Assigner: window.Global(), Global: true, Trigger: window.BatchTrigger(size, wait),
		WindowsOf: func(windowtest.Record, int64) []window.Span { return []window.Span{window.Forever()} },
	}}
	check := func(o outcome) error {
		large := filtered(o.out, func(v record) bool { return len(appearances(v)) > size })
		small := filtered(o.out, func(v record) bool { return len(appearances(v)) < size })
		if wait == never && len(small) > len(grouped(small, record.key)) {
			return none("batches that ended early", small)
		}
		return errors.Join(none("batches that are too large", large), w.check(o))
	}
	return operator{about: w.form + " by " + w.Trigger.Kind(), build: w.build, check: check, single: w.keyless()}
}
