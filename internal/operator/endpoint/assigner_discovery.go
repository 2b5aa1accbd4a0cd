package endpoint

import (
	"math"

	"github.com/weirstream/weir/watermark"
)

// discoveryLimit keeps an assigner's watermark at the value that it had when the last finished discovery of its sources
// began. A split that is still unknown has only records that were written later; see package frontier.
type discoveryLimit struct {
	// sources has the time of the last stage.SplitsDiscovered of each subtask of a source that may find further splits.
	sources map[string]int64
	// withheld has the watermarks that wait for a discovery, in ascending order.
	withheld []timedWatermark
	released int64
}

// timedWatermark is a watermark and the wall clock at which it was reached, both in milliseconds.
type timedWatermark struct{ watermark, at int64 }

// maxWithheld bounds the memory while discoveries fail. Beyond it, the newest watermarks are released together.
const maxWithheld = 1024

func newDiscoveryLimit() discoveryLimit {
	return discoveryLimit{sources: map[string]int64{}, released: watermark.None}
}

// discovered takes a stage.SplitsDiscovered.
func (l *discoveryLimit) discovered(source string, at int64) {
	if at == math.MaxInt64 {
		delete(l.sources, source)
	} else {
		l.sources[source] = at
	}
}

// release takes the watermark of the splits, which never falls, and returns the one that may be passed on.
func (l *discoveryLimit) release(wm, now int64) int64 {
	l.withhold(wm, now)
	until := int64(math.MaxInt64)
	for _, at := range l.sources {
		until = min(until, at)
	}
	// Within one millisecond, the order of a record and a discovery is not known.
	for len(l.withheld) > 0 && l.withheld[0].at < until {
		l.released = l.withheld[0].watermark
		l.withheld = l.withheld[1:]
	}
	return l.released
}

func (l *discoveryLimit) withhold(wm, now int64) {
	last := len(l.withheld) - 1
	switch {
	case len(l.sources) == 0:
		l.released, l.withheld = wm, nil
	case wm == l.released, last >= 0 && wm == l.withheld[last].watermark:
	case last >= 0 && (l.withheld[last].at == now || len(l.withheld) == maxWithheld):
		l.withheld[last] = timedWatermark{wm, now}
	default:
		l.withheld = append(l.withheld, timedWatermark{wm, now})
	}
}

// withholds reports whether a watermark waits for a discovery.
func (l *discoveryLimit) withholds() bool { return len(l.withheld) > 0 }
