//go:build long

package windows_test

import (
	"fmt"
	"testing"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/testutil/goldenjob"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/windowtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// At the gate, each key has open windows, and fired windows that its allowed lateness keeps. Later
// records are on time, late, and too late for them.
func TestGoldenWindowsResume(t *testing.T) {
	goldenjob.Resume(t, "testdata/golden/95935b5f", func(j *stream.Job, gate *jobtest.Gate) stream.Stream[string] {
		var items []jobtest.Item[rec]
		for id := range int64(48) {
			at := id - id*5%7
			if id%5 == 4 {
				at = id - 11 - id%3*6
			}
			items = append(items, jobtest.R(rec{Key: fmt.Sprint("k", id%3), ID: id}, at))
			if id%4 == 3 {
				items = append(items, jobtest.WM[rec](id-6))
			}
			if id == 28 {
				items = append(items, jobtest.Hold[rec](gate))
			}
		}
		in := jobtest.Script(j, "in", items...)
		count := func(in stream.Stream[rec], id string, w window.Assigner, opts ...stream.Option) stream.Stream[string] {
			return stream.Aggregate(stream.KeyBy(in, windowtest.KeyOf), id, w, agg.Count[rec](), func(key string, w window.Span, n int64) string {
				return fmt.Sprintf("%s[%d,%d) %d", key, w.Start, w.End, n)
			}, opts...)
		}
		add := func(op operator, id string, w window.Assigner, opts ...stream.Option) stream.Stream[string] {
			return stream.Map(op(in, id, w, opts...), func(result string) string { return id + " " + result })
		}
		tumbling, lateness := window.Tumbling(10*ms), stream.AllowedLateness(12*ms)
		return stream.Union(
			add(count, "count", tumbling),
			add(windowtest.AggregateFixed, "fixed", tumbling),
			add(windowtest.AggregateFixed, "fixed-late", tumbling, lateness),
			add(windowtest.AggregateFlat, "flat-late", tumbling, lateness),
			add(windowtest.AggregateFlat, "sliding", window.Sliding(20*ms, 10*ms)),
			add(windowtest.Apply, "records-late", tumbling, lateness))
	})
}
