package stall_test

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/engine/stall"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

func TestDiscoveryIsTheCauseOnlyIfItHoldsTheSource(t *testing.T) {
	j := stream.NewJob("stall")
	in := stream.FromSlice(j, "in", []int64{1}, watermark.Monotonous(time.UnixMilli))
	byValue := stream.KeyBy(in, func(v int64) int64 { return v })
	count := func(_ int64, _ window.Span, n int64) int64 { return n }
	stream.Print(stream.Aggregate(byValue, "counts", window.Tumbling(time.Second), agg.Count[int64](), count), "")
	g, err := j.Build()
	if err != nil {
		t.Fatal(err)
	}
	const ofOperator, ofSplit = 1000, 9000
	for sent, want := range map[int64]string{ofOperator: "waits for a discovery", ofOperator + 1: "queued behind a slow operator"} {
		source, operator := new(stage.Metrics), new(stage.Metrics)
		source.Slowest.Store(&stage.SlowestSplit{ID: "split", Watermark: ofSplit, AwaitsDiscovery: true})
		source.Watermark.Store(sent)
		operator.Watermark.Store(ofOperator)
		metrics := map[string][]*stage.Metrics{"in": {source}, "counts": {operator}}
		detector := stall.NewDetector(slog.New(slog.DiscardHandler))
		var stalls []stall.Stall
		for minute := range int64(3) {
			operator.RecordsIn.Add(1)
			stalls = detector.Check(g, metrics, time.Unix(60*minute, 0))
		}
		if len(stalls) != 1 || !strings.Contains(stalls[0].Cause, want) {
			t.Errorf("after the source has sent the watermark %d, the stalls are %+v; want the cause %q", sent, stalls, want)
		}
	}
}
