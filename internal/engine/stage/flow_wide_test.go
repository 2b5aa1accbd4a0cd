package stage

import (
	"context"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// burst is a source that reads some records at once, and then has nothing but a watermark.
type burst struct {
	Source
	pacer    *Pacer
	records  int
	advanced chan time.Time
}

func (*burst) OnActive(func())                     {}
func (*burst) Open(*Context) error                 { return nil }
func (*burst) Close() error                        { return nil }
func (*burst) Flush() error                        { return nil }
func (*burst) Loaded() bool                        { return false }
func (*burst) Released() (int64, bool)             { return 0, false }
func (*burst) ReadUntil(now int64) int64           { return now }
func (*burst) OwnTime() int64                      { return math.MinInt64 }
func (*burst) BacklogRead() bool                   { return false }
func (*burst) Pending() bool                       { return false }
func (*burst) NextProcessingTime() (int64, bool)   { return math.MaxInt64, false }
func (*burst) Watermark(int64, bool) (int64, bool) { return 1, false }

func (s *burst) Poll() (connector.Status, bool, error) {
	if s.records == 0 {
		return connector.Nothing, false, nil
	}
	s.pacer.Handled(s.records)
	s.records = 0
	return connector.More, false, nil
}

func (s *burst) Advance(int64, int) (bool, error) {
	s.advanced <- time.Now()
	return false, nil
}

func TestWideSourceLingersOnlyAfterManyRecords(t *testing.T) {
	for records, want := range map[int]time.Duration{1: 0, lingerRecords: time.Second} {
		synctest.Test(t, func(t *testing.T) {
			source := &burst{pacer: &Pacer{intake: &Intake{}}, records: records, advanced: make(chan time.Time, 1)}
			_, targets := lines(wideQueues)
			w, err := SpreadEdge{Records: erased.Of[int]()}.NewWriter(graph.Rebalance, targets, 0, 0)
			if err != nil {
				t.Fatal(err)
			}
			task, _ := tickingTask(nil, source)
			task.pacer, task.Outputs = source.pacer, []Writer{w}
			task.flushing.timeout, task.WatermarkInterval = time.Second, time.Minute
			task.Contexts[0].Parallelism = wideQueues
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			began := time.Now()
			go func() { _ = task.Run(ctx) }()
			if got := (<-source.advanced).Sub(began); got != want {
				t.Errorf("the watermark follows %d records after %v, want %v", records, got, want)
			}
		})
	}
}
