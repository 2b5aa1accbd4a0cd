//go:build long

package randomjobs

import (
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/testutil/windowtest"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// windowResults is a window operator with any of a context, SkipUnchanged and EmitEmptyWindows.
type windowResults struct {
	windows
	skips bool
	// emptyFor is the argument of EmitEmptyWindows in milliseconds, or 0.
	emptyFor int64
}

func drawWindowResults(r *rand.Rand) operator {
	form, empties := pick(r, "ProcessWindow", "ProcessWindow", "AllRecords", "commutative", "Apply"), oneIn(r, 2)
	plain, about := drawSetup(r, form)
	for empties && (!plain.timed() || plain.Merging) {
		plain, about = drawSetup(r, form)
	}
	plain, about = sometimesCustom(plain, about)
	w := windowResults{windows: plain, skips: plain.Trigger != nil && !oneIn(r, 3)}
	if empties {
		w.emptyFor = 1 + r.Int64N(20)
	}
	about += fmt.Sprint(", skips unchanged ", w.skips, ", empty for ", w.emptyFor)
	return operator{about: about, build: w.build, check: w.check, timed: w.timed(), delay: w.delay()}
}

func (w windowResults) build(s site) records {
	opts := w.Options()
	if w.skips {
		opts = append(opts, stream.SkipUnchanged())
	}
	if w.emptyFor > 0 {
		opts = append(opts, stream.EmitEmptyWindows(millis(w.emptyFor)))
	}
	if w.timed() {
		return s.divertLate(w.buildWith(s, s.lateOptions(opts...)))
	}
	return w.buildWith(s, opts)
}

// numberer numbers the results of each key in keyed state, and appends the number and the timing to their text.
type numberer struct {
	timed bool
	count state.Value[int64]
}

func (w windows) newNumberer(r *state.Registry) *numberer {
	return &numberer{w.timed(), state.ValueIn[int64](r, "count")}
}

func (n *numberer) ProcessWindow(c *keyedCtx, f window.Firing, ids []int64) error {
	complete := c.Watermark() >= f.Window.MaxTimestamp()
	if f.Empty != (len(ids) == 0) || (n.timed && complete == (f.Timing == window.Early)) {
		return fmt.Errorf("the firing %v has the records %v at the watermark %d", f, ids, c.Watermark())
	}
	count, err := n.count.Get()
	if err != nil {
		return err
	}
	result := windowResult(c.Key(), f.Window, ids)
	result.Text += fmt.Sprintf("|%d|%d", count, f.Timing)
	c.Emit(result)
	return n.count.Set(count + 1)
}

// firing returns what a numberer has appended.
func (v record) firing() (number int64, timing window.Timing) {
	parts := strings.Split(v.Text, "|")
	return record{Text: parts[1]}.number(), window.Timing(record{Text: parts[2]}.number())
}

type recordNumberer struct{ ids *numberer }

func (n recordNumberer) ProcessWindow(c *keyedCtx, f window.Firing, all iter.Seq[record]) error {
	return n.ids.ProcessWindow(c, f, mapped(slices.Collect(all), record.id))
}

func (w windowResults) check(o outcome) error {
	var errs []error
	if w.form == "ProcessWindow" || w.form == "AllRecords" {
		for _, results := range grouped(o.out, record.key) {
			errs = append(errs, w.checkFirings(results))
		}
	}
	isEmpty := func(v record) bool { return len(appearances(v)) == 0 }
	errs = append(errs, w.checkEmpty(o, filtered(o.out, isEmpty)))
	o.out = slices.DeleteFunc(o.out, isEmpty)
	return errors.Join(append(errs, w.windows.check(o))...)
}

// checkFirings checks the numbers and the timings of the results of one key.
func (w windowResults) checkFirings(results []record) error {
	byNumber := grouped(results, func(v record) int64 {
		number, _ := v.firing()
		return number
	})
	timings, contents := map[window.Span]window.Timing{}, map[window.Span][]int64{}
	for number := range int64(len(results)) {
		if len(byNumber[number]) != 1 {
			return fmt.Errorf("the results with the number %d are %v", number, byNumber[number])
		}
		v := byNumber[number][0]
		span, ids := v.window()
		_, timing := v.firing()
		if w.timed() && timings[span] >= window.OnTime && timing != window.Late {
			return fmt.Errorf("%v is %v after a result that was %v", v, timing, timings[span])
		}
		if w.skips && timing == window.Early && slices.Equal(ids, contents[span]) {
			return fmt.Errorf("%v repeats an early result", v)
		}
		timings[span], contents[span] = timing, ids
	}
	return nil
}

// checkEmpty compares the empty windows with the model, where no record behind the watermark can affect them.
func (w windowResults) checkEmpty(o outcome, got []record) error {
	if w.emptyFor == 0 {
		return none("empty results", got)
	}
	if w.Custom {
		return w.checkEmptyCustom(o, got)
	}
	filled := map[record]bool{}
	for _, v := range o.in[0] {
		for _, span := range w.WindowsOf(windowtest.Record{}, v.At) {
			filled[record{Key: v.Key, At: span.End - 1}] = true
		}
	}
	var want []record
	slide := w.Assigner.Slide()
	for v := range filled {
		for limit := v.At + w.emptyFor; v.At < limit; {
			v.At += slide
			if filled[v] {
				break
			}
			want = append(want, v)
		}
	}
	got = mapped(got, func(v record) record { return record{Key: v.Key, At: v.At} })
	certain := o.doubt + w.Assigner.Size() + w.emptyFor + slide
	return same(after(certain, got), after(certain, want))
}

// windowsOfWindows collects the latest results of windows that fire repeatedly in tumbling windows with fewer keys.
type windowsOfWindows struct {
	windows
	retracts bool
}

func drawWindowsOfWindows(r *rand.Rand) operator {
	for {
		plain, about := drawSetup(r, pick(r, "Aggregate", "Apply", "ProcessWindow"))
		// With lateness, a record behind the watermark can extend a session that has fired, whose retraction is then late.
		if !plain.timed() || plain.Trigger == nil || plain.purging || plain.byCount || (plain.Merging && plain.Lateness > 0) {
			continue
		}
		w := windowsOfWindows{plain, plain.Merging || oneIn(r, 2)}
		about += fmt.Sprint(", retracts ", w.retracts)
		return operator{about: about, build: w.build, check: w.check, timed: true, delay: w.delay()}
	}
}

func (w windowsOfWindows) build(s site) records {
	opts := s.lateOptions(w.Options()...)
	if w.retracts {
		opts = append(opts, stream.Retract(func(v record) record { return record{Key: v.Key} }))
	}
	parts := stream.KeyBy(s.divertLate(w.buildWith(s, opts)), func(v record) int64 { return v.Key % 2 })
	return stream.Aggregate(parts, s.id+"-again", window.Tumbling(16*ms), idsOfResults{}, windowResult,
		stream.LatestBy(record.key), stream.DeleteWhen(func(v record) bool { return v.Text == "" }))
}

// idsOfResults aggregates the ids that the results of windows list.
type idsOfResults struct{ idList }

func (l idsOfResults) Add(acc *[]byte, v record) (err error) {
	_, ids := v.window()
	for _, id := range ids {
		err = errors.Join(err, l.idList.Add(acc, record{ID: id}))
	}
	return err
}

func (w windowsOfWindows) check(o outcome) error {
	counts := appearances(o.out...)
	wrong := filtered(after(o.doubt, o.in[0]), func(v record) bool {
		return counts[v.ID] != len(w.WindowsOf(windowtest.Record{Gap: v.gap()}, v.At))
	})
	return none("records that are not counted once for each of their windows", wrong)
}
