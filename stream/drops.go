package stream

import (
	"errors"
	"fmt"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/health"
	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/windowing"
	"github.com/weirstream/weir/window"
)

// windowDrops reports the records that a window operator drops.
type windowDrops struct {
	// late is nil if late records go to a side output with a consumer.
	late, skipped *health.Drops
	// lateOption is the option that sends the late records to a side output.
	lateOption string
}

func newWindowDrops(c *stage.Context, lateConsumed bool) windowDrops {
	d := windowDrops{skipped: health.DropsOf(c.Context, health.Skipped), lateOption: "LateTo"}
	if !lateConsumed {
		d.late = health.DropsOf(c.Context, health.Late)
	}
	return d
}

func (d windowDrops) describeLate(key any, ts, watermark int64) {
	d.late.SetExample(describeRecord(key, ts), fmt.Sprintf("its windows had closed at the watermark %s; "+
		"raise the bound of the watermark strategy, use stream.AllowedLateness, or keep such records with stream.%s and stream.SideOutput", humanize.EventTime(watermark), d.lateOption))
}

func (d windowDrops) describeGap(key any, ts int64) {
	d.skipped.SetExample(describeRecord(key, ts), "it is in no window, because the slide is larger than the window size")
}

func (d windowDrops) describeLeftOut(key any, w window.Span) {
	d.skipped.SetExample(fmt.Sprintf("key %s in window %v", printable.Value(key), w), "the aggregate leaves out values that are not numbers")
}

// reportReopening counts and logs the records of a batch that reopen expired windows.
func reportReopening[K comparable](o *operator.Keyed[K], x *windowing.Expiry, keys []K, times []int64) {
	first, n := x.Reopening(times, o.Watermark)
	if n == 0 {
		return
	}
	o.Context.Metrics.Counter("recordsInReopenedWindows").Add(int64(n))
	report := health.DropsOf(o.Context.Context, health.Reopening)
	if report.NeedsExample() {
		report.SetExample(describeRecord(keys[first], times[first]), "the windows up to "+humanize.EventTime(x.Removed)+
			" had closed before a restore, and a new source or a restart after a drain opens them again; pass stream.KeepWindowsClosed to make such records late")
	}
	report.Add(int64(n))
}

// noTimestampRemedy ends the errors about a record without an event time.
const noTimestampRemedy = "(pass stream.From a watermark strategy that assigns timestamps, for example watermark.Bounded; " +
	"if there is one, its function may have returned the zero time.Time, for example for a missing field)"

// withWindowTimeRemedy adds the remedy to an error about a record without an event time.
func withWindowTimeRemedy(err error) error {
	if errors.Is(err, window.ErrNoTimestamp) {
		return fmt.Errorf("%w %s", err, noTimestampRemedy)
	}
	return err
}

// describeRecord identifies a record by its key and its event time.
func describeRecord(key any, ts int64) string {
	at := "without event time"
	if ts != connector.NoTimestamp {
		at = "at " + humanize.EventTime(ts)
	}
	if key == (NoKey{}) {
		return "a record " + at
	}
	return fmt.Sprintf("key %s %s", printable.Value(key), at)
}

// requireTime returns a graph.Failures.CheckTime with the error of each input for a missing event time.
func requireTime(missing ...error) func(input int, millis int64) error {
	return func(input int, millis int64) error {
		if millis == connector.NoTimestamp {
			return missing[input]
		}
		return nil
	}
}
