package reprocess

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/state/snapshot"
)

// Partial is a time for --publish-from that misses no result of any sink, and is exact for all sinks but some.
// A sink for dead letters, whose records have no event time, is the common cause.
type Partial struct {
	// Until is in milliseconds since the epoch.
	Until int64
	// Repeating has the ids of the sinks that publish results again.
	Repeating []string
}

// sinkResults describes the results that one sink has published and can still receive.
type sinkResults struct {
	id string
	snapshot.Published
	// pending and cause are the results of pendingFrom.
	pending int64
	cause   string
	// unusable is the reason why no time misses none of the sink's results, or "".
	unusable string
}

// partial returns the earliest time that is exact for as many sinks as possible, or nil if there is no such
// time. If "counts" has published up to 10:00 and can receive results from 10:02 on, and "raw" has published
// a record at 10:05, the time is 10:00 and "raw" repeats.
func partial(sinks []sinkResults, heldBefore int64) *Partial {
	pending := int64(math.MaxInt64)
	for _, s := range sinks {
		if s.unusable != "" {
			return nil
		}
		// --publish-from holds back no result of a sink whose input has no event time at all.
		if withoutTime := s.Untimed && s.Newest == none && s.pending == none; !withoutTime {
			pending = min(pending, max(s.pending, heldBefore))
		}
	}
	p := &Partial{Until: heldBefore}
	for _, s := range sinks {
		switch {
		case s.Untimed || s.Newest != none && s.Newest >= pending:
			p.Repeating = append(p.Repeating, s.id)
		case s.Newest != none:
			p.Until = max(p.Until, s.Newest+1)
		}
	}
	if p.Until == none || len(p.Repeating) == len(sinks) {
		return nil
	}
	return p
}

func (p *Partial) sentence() string {
	var quoted []string
	for _, id := range p.Repeating {
		quoted = append(quoted, strconv.Quote(id))
	}
	repeating := "sink " + quoted[0] + " repeats"
	if len(quoted) > 1 {
		repeating = "the sinks " + strings.Join(quoted, ", ") + " repeat"
	}
	return fmt.Sprintf("With --publish-from %s, %s results, and the other sinks neither repeat nor miss any", Format(p.Until), repeating)
}
