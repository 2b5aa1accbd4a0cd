//go:build long

package randomjobs

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/testutil/windowtest"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// windows is a window operator whose results list the ids of their records.
type windows struct {
	windowtest.Setup
	form string
	// byCount is true if a window fires after every second record, and not at its end.
	byCount bool
	purging bool
}

func drawWindows(r *rand.Rand) operator {
	form := pick(r, "Aggregate", "commutative", "commutative", "AggregateAll", "Apply", "ApplySeq", "ApplyAll", "ReduceOf", "ForgetWhen")
	if form == "ForgetWhen" {
		w, _ := drawSetup(r, form)
		return forgetting(3 + w.Assigner.Size())
	}
	return drawWindowsOf(r, form)
}

func drawCoGroup(r *rand.Rand) operator { return drawWindowsOf(r, pick(r, "CoGroup", "CoGroupSeq")) }

func drawWindowsOf(r *rand.Rand, form string) operator {
	w, about := sometimesCustom(drawSetup(r, form))
	return operator{about: about, build: w.build, check: w.check, timed: w.timed(), single: w.keyless(), delay: w.delay()}
}

func drawSetup(r *rand.Rand, form string) (w windows, about string) {
	w = windows{Setup: windowtest.RandomSetupFor(r, func(v record) time.Duration { return millis(v.gap()) }), form: form}
	about = fmt.Sprint(form, " of ", w.Assigner, ", lateness ", w.Lateness)
	if w.Trigger != nil { // The intervals of windowtest would fire thousands of times in a life.
		triggers := []window.Trigger{
			window.CountTrigger(2), window.EarlyEventTime(5 * ms), window.EarlyProcessingTime(5 * time.Second),
		}
		choice := r.IntN(len(triggers))
		w.Trigger = triggers[choice]
		w.byCount = choice == 0
		w.purging = oneIn(r, 2)
		if w.purging {
			w.Trigger = window.Purging(w.Trigger)
		}
		about += ", trigger " + w.Trigger.Kind()
	}
	return w, about
}

func (w windows) timed() bool   { return w.WindowsOf != nil && !w.Processing && !w.Global }
func (w windows) keyless() bool { return strings.HasSuffix(w.form, "All") }

// delay is operator.delay. A session waits a millisecond for a record at its end.
func (w windows) delay() int64 {
	if w.Merging && w.timed() {
		return 1
	}
	return 0
}

// gap is the gap of the session that v begins, with window.SessionBy. It also sets the length of its custom window.
func (v record) gap() int64 { return 1 + v.At%9 }

// idList aggregates ids. If it is commutative, it can begin before the shuffle.
type idList struct {
	windowtest.IDList
	commutative bool
}

func (l idList) Commutative() bool { return l.commutative }
func (l idList) Add(acc *[]byte, v record) error {
	return l.IDList.Add(acc, windowtest.Record{ID: v.ID})
}

// windowResult has the start, the end and the ids in its text.
func windowResult(key int64, span window.Span, ids []int64) record {
	numbers := append([]int64{span.Start, span.End}, ids...)
	return record{Key: key, Text: strings.Trim(fmt.Sprint(numbers), "[]")}
}

// window returns the arguments of windowResult.
func (v record) window() (span window.Span, ids []int64) {
	own, _, _ := strings.Cut(v.Text, "|") // A numberer appends to the text.
	numbers := mapped(strings.Fields(own), func(text string) int64 { return record{Text: text}.number() })
	return window.Span{Start: numbers[0], End: numbers[1]}, numbers[2:]
}

func (w windows) build(s site) records {
	if w.timed() {
		return s.divertLate(w.buildWith(s, s.lateOptions(w.Options()...)))
	}
	return w.buildWith(s, w.Options())
}

func (w windows) buildWith(s site, opts []stream.Option) records {
	apply := func(key int64, span window.Span, all []record, emit func(record)) error {
		emit(windowResult(key, span, mapped(all, record.id)))
		return nil
	}
	switch w.form {
	case "AggregateAll":
		f := func(span window.Span, ids []int64) record { return windowResult(0, span, ids) }
		return stream.AggregateAll(s.in[0], s.id, w.Assigner, idList{commutative: true}, f, opts...)
	case "ReduceOf":
		return w.reduceIDs(s, opts)
	case "ProcessWindow":
		return stream.ProcessWindow(byKey(s.in[0]), s.id, w.Assigner, idList{commutative: true}, w.newNumberer, opts...)
	case "AllRecords":
		f := func(r *state.Registry) recordNumberer { return recordNumberer{w.newNumberer(r)} }
		return stream.ProcessWindow(byKey(s.in[0]), s.id, w.Assigner, stream.AllRecords[record](), f, opts...)
	case "Apply":
		return stream.Apply(byKey(s.in[0]), s.id, w.Assigner, apply, opts...)
	case "ApplySeq":
		f := func(key int64, span window.Span, all iter.Seq[record], emit func(record)) error {
			return apply(key, span, slices.Collect(all), emit)
		}
		return stream.ApplySeq(byKey(s.in[0]), s.id, w.Assigner, f, opts...)
	case "ApplyAll":
		f := func(span window.Span, all []record, emit func(record)) error { return apply(0, span, all, emit) }
		return stream.ApplyAll(s.in[0], s.id, w.Assigner, f, opts...)
	case "CoGroup":
		f := func(key int64, span window.Span, a, b []record, emit func(record)) error {
			return apply(key, span, slices.Concat(a, mapped(b, record.asSecond)), emit)
		}
		return stream.CoGroup(s.connected(), s.id, w.Assigner, f, opts...)
	case "CoGroupSeq":
		f := func(key int64, span window.Span, a, b iter.Seq[record], emit func(record)) error {
			return apply(key, span, slices.AppendSeq(mapped(slices.Collect(b), record.asSecond), a), emit)
		}
		return stream.CoGroupSeq(s.connected(), s.id, w.Assigner, f, opts...)
	}
	ids := idList{commutative: w.form == "commutative"}
	return stream.Aggregate(byKey(s.in[0]), s.id, w.Assigner, ids, windowResult, opts...)
}

// asSecond negates the id of a record of the second input, because both inputs can be one stream.
func (v record) asSecond() record {
	v.ID = -v.ID
	return v
}
