//go:build long

package randomjobs

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/weirstream/weir/internal/testutil/windowtest"
)

func (w windows) check(o outcome) error {
	in := slices.Concat(o.in[0], mapped(o.in[1], record.asSecond))
	key := record.key
	if w.keyless() {
		key = func(record) int64 { return 0 }
	}
	inputs, results := grouped(in, key), grouped(o.out, record.key)
	for k := range int64(keys) {
		if err := w.checkKey(inputs[k], results[k], o.doubt); err != nil {
			return fmt.Errorf("key %d: %w", k, err)
		}
	}
	return nil
}

func (w windows) checkKey(in, out []record, doubt int64) error {
	setup := w.Setup
	setup.Trigger = nil // Without a trigger and a watermark, the model keeps all windows with all their records.
	m := windowtest.NewModel(setup)
	byID := map[int64]record{}
	for _, v := range in {
		m.Add(windowtest.Record{ID: v.ID, Gap: v.gap()}, v.At)
		byID[v.ID] = v
	}
	for _, result := range out {
		for id, n := range appearances(result) {
			if _, known := byID[id]; !known || n > 1 {
				return fmt.Errorf("%v has the record %d twice, or that record is not in the input", result, id)
			}
		}
	}
	switch {
	case w.WindowsOf == nil:
		m.End()
		return checkCountWindows(m.Out, out)
	case w.Processing:
		return w.checkProcessingTime(in, out)
	case w.Global:
		doubt = 0
	}
	results := map[*windowtest.ModelWindow][]record{}
	for _, result := range out {
		span, _ := result.window()
		i := slices.IndexFunc(m.Windows, func(whole *windowtest.ModelWindow) bool {
			return whole.Span == span || w.Merging && whole.Span.Start <= span.Start && span.End <= whole.Span.End
		})
		if i < 0 || !w.Global && result.At != span.End-1 {
			return fmt.Errorf("%v has a wrong window or time", result)
		}
		results[m.Windows[i]] = append(results[m.Windows[i]], result)
	}
	for _, whole := range m.Windows {
		members := mapped(whole.IDs, func(id int64) record { return byID[id] })
		if err := w.checkWindow(members, results[whole], doubt); err != nil {
			return fmt.Errorf("the window %v with the results %v: %w", whole.Span, results[whole], err)
		}
	}
	return nil
}

// appearances counts how often each id is in the results.
func appearances(results ...record) map[int64]int {
	counts := map[int64]int{}
	for _, result := range results {
		_, ids := result.window()
		for _, id := range ids {
			counts[id]++
		}
	}
	return counts
}

// checkWindow checks the results of one window of the model. The watermarks decide what an early result has.
func (w windows) checkWindow(members, results []record, doubt int64) error {
	onTime := len(after(doubt, members)) == len(members)
	firesAgain := w.Trigger != nil || w.Lateness > 0 && !onTime
	counts := appearances(results...)
	var missing []record
	for _, v := range members {
		if counts[v.ID] > 1 && (w.purging || !firesAgain) {
			return fmt.Errorf("%v is in several results", v)
		}
		if counts[v.ID] == 0 && v.At > doubt {
			missing = append(missing, v)
		}
		delete(counts, v.ID)
	}
	if len(counts) > 0 {
		return fmt.Errorf("the records %v belong to other windows", slices.Sorted(maps.Keys(counts)))
	}
	if !firesAgain && (onTime || !w.Merging) && len(results) > 1 {
		return errors.New("it has several results")
	}
	if w.byCount && (w.Merging || len(missing) == 1) { // The last record of each session can be left over.
		return nil
	}
	return none("records in no result", missing)
}

// checkCountWindows compares what the order of arrival does not change: the sizes of the results, and how many records
// are in one result, in two, and so on.
func checkCountWindows(model []windowtest.ModelResult, out []record) error {
	shape := func(results []record) string {
		sizes := mapped(results, func(v record) int { return len(appearances(v)) })
		slices.Sort(sizes)
		return fmt.Sprint("the sizes ", sizes, " and appearances ", slices.Sorted(maps.Values(appearances(results...))))
	}
	want := mapped(model, func(r windowtest.ModelResult) record { return windowResult(0, r.Span, r.IDs) })
	if shape(out) != shape(want) {
		return fmt.Errorf("got %s, want %s", shape(out), shape(want))
	}
	return nil
}

// checkProcessingTime checks that each record is in as many results as some time has windows.
func (w windows) checkProcessingTime(in, out []record) error {
	fewest, most := math.MaxInt, 0
	for at := range int64(40) { // The longest period of windowtest is 36 ms.
		n := len(w.WindowsOf(windowtest.Record{Gap: 1}, at))
		fewest, most = min(fewest, n), max(most, n)
	}
	if w.byCount { // The end of a window drops records.
		fewest = 0
	}
	if w.Trigger != nil && !w.purging {
		most = math.MaxInt
	}
	counts := appearances(out...)
	wrong := filtered(in, func(v record) bool { return counts[v.ID] < fewest || counts[v.ID] > most })
	return none(fmt.Sprintf("records that are not in %d to %d results", fewest, most), wrong)
}
