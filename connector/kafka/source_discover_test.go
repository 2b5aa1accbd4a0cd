package kafka

import (
	"regexp"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/jobcontext"
)

func TestNamedTopicsAreDiscoveredOftenOnlyForEventTime(t *testing.T) {
	for name, c := range map[string]struct {
		config         sourceConfig
		feedsEventTime bool
		want           time.Duration
	}{
		"event time":    {feedsEventTime: true, want: 500 * time.Millisecond},
		"no event time": {want: 5 * time.Second},
		"pattern":       {config: sourceConfig{pattern: regexp.MustCompile("a.*")}, feedsEventTime: true, want: 5 * time.Second},
		"option":        {config: sourceConfig{discovery: new(time.Minute)}, feedsEventTime: true, want: time.Minute},
		"turned off":    {config: sourceConfig{discovery: new(-time.Second)}, feedsEventTime: true},
		"bounded":       {config: sourceConfig{stop: new(Latest())}, feedsEventTime: true},
	} {
		ctx := jobcontext.With(t.Context(), func(v *jobcontext.Values) { v.FeedsEventTime = c.feedsEventTime })
		if got := c.config.discoveryInterval(ctx); got != c.want {
			t.Errorf("%s: the interval is %v, want %v", name, got, c.want)
		}
	}
}
