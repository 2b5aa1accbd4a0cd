package stream_test

import (
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

func TestWindowThatCanNeverFireIsRefusedWhenTheJobIsBuilt(t *testing.T) {
	type strategies = []watermark.Strategy[int64]
	inOrder, excluded := strategies{watermark.Monotonous(time.UnixMilli)}, strategies{watermark.NoEventTime[int64]()}
	for name, c := range map[string]struct {
		records       int64
		clicks, rules strategies
		want          string
	}{
		"both have watermarks":     {-1, inOrder, inOrder, ""},
		"bounded without strategy": {10, nil, nil, ""},
		"rules take no part":       {-1, inOrder, excluded, ""},
		"rules without strategy":   {-1, inOrder, nil, `aggregate "count": its windows and event timers never fire, because source "rules"`},
		"no source takes part":     {-1, excluded, excluded, "all its sources use watermark.NoEventTime"},
	} {
		j := stream.NewJob("job")
		source := datagen.Source(c.records, func(i int64) int64 { return i }, datagen.Timestamps(time.UnixMilli))
		both := stream.Union(stream.From(j, "clicks", source, c.clicks...), stream.From(j, "rules", source, c.rules...))
		stream.To(stream.Aggregate(stream.KeyBy(both, func(v int64) int64 { return v }), "count", window.Tumbling(time.Second), agg.Count[int64](),
			func(_ int64, _ window.Span, n int64) int64 { return n }), "out", connector.Discard[int64]())
		var got string
		if g, err := j.Build(); err != nil {
			got = err.Error()
		} else {
			got = strings.Join(g.Warnings(), "\n")
		}
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") || got != "" && !strings.HasPrefix(got, "eventtime_test.go:") {
			t.Errorf("%s: got %q, want %q with the call site", name, got, c.want)
		}
	}
}
