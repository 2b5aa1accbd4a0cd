//go:build long

package randomjobs

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/testutil/windowtest"
	"github.com/weirstream/weir/window"
)

// longestCustomWindow bounds the windows of sometimesCustom, in milliseconds.
const longestCustomWindow = 36

// sometimesCustom replaces a third of the windows with fixed bounds by those of window.By, and keeps their options.
func sometimesCustom(w windows, about string) (windows, string) {
	size := w.Assigner.Size()
	if size == 0 || size%3 != 0 {
		return w, about
	}
	factor := 1 + size/3%4
	w.Setup = windowtest.AsCustom(w.Setup, factor, func(v record) time.Duration { return millis(v.gap()) })
	return w, fmt.Sprint(about, ", but with ", w.Assigner, " of ", factor, " gaps")
}

// customTumbling returns tumbling windows that a function computes.
func customTumbling(size int64) window.Assigner {
	return window.By(windowtest.PeriodOf(func(record) time.Duration { return millis(size) }))
}

// checkEmptyCustom is checkEmpty for custom windows. The empty windows after an end are those of its latest record.
func (w windowResults) checkEmptyCustom(o outcome, got []record) error {
	windowAt := func(v record, at int64) window.Span { return w.WindowsOf(windowtest.Record{Gap: v.gap()}, at)[0] }
	var want []record
	for key, in := range grouped(o.in[0], record.key) {
		last := map[int64]record{}
		for _, v := range in {
			end := windowAt(v, v.At).End
			if other, ok := last[end]; !ok || v.At > other.At {
				last[end] = v
			}
		}
		ends := append(slices.Sorted(maps.Keys(last)), window.NoTimer)
		for i, end := range ends[:len(last)] {
			for from := end; from < end+w.emptyFor; {
				from = windowAt(last[end], from).End
				if from < ends[i+1] {
					want = append(want, record{Key: key, At: from - 1})
				}
			}
		}
	}
	got = mapped(got, func(v record) record { return record{Key: v.Key, At: v.At} })
	certain := o.doubt + 2*longestCustomWindow + w.emptyFor
	return same(after(certain, got), after(certain, want))
}
