package postgres

import (
	"context"
	"log/slog"
	"slices"
	"testing"

	"github.com/weirstream/weir/connector"
)

// twoReaders records the ids of the assigned splits.
type twoReaders struct {
	connector.EnumeratorContext[split]
	assigned []string
}

func (*twoReaders) Context() context.Context { return context.Background() }
func (*twoReaders) Logger() *slog.Logger     { return slog.New(slog.DiscardHandler) }
func (*twoReaders) Parallelism() int         { return 2 }
func (*twoReaders) Readers() []int           { return []int{0, 1} }

func (c *twoReaders) Assign(_ int, splits ...split) error {
	for _, s := range splits {
		c.assigned = append(c.assigned, s.SplitID())
	}
	return nil
}

func TestLogWaitsForACheckpointAfterTheLastRange(t *testing.T) {
	c := new(twoReaders)
	e := &enumerator{ctx: c, ready: true, reading: map[int]bool{}, log: new(logSplit), ranges: []split{{Range: &keyRange{}}, {Range: &keyRange{Number: 1}}}}
	must(t, e.assign())
	for subtask := range 2 {
		must(t, e.HandleSplitRequest(subtask, ""))
		_, err := e.Snapshot(int64(subtask + 1))
		must(t, err)
	}
	for i, want := range [][]string{{"#0", "#1"}, {"#0", "#1", "log"}} {
		if must(t, e.CheckpointComplete(int64(i+1))); !slices.Equal(c.assigned, want) {
			t.Errorf("after checkpoint %d the readers have %q, want %q", i+1, c.assigned, want)
		}
	}
}

// Otherwise a job that declares the table again would take it for completely read.
func TestRangesOfARemovedTableStayUntilTheCatalogIsChecked(t *testing.T) {
	e := &enumerator{source: newSource(nil)}
	restored := unassigned{{Range: &keyRange{Table: "removed"}}, {Log: new(logSplit)}}
	e.takeBack(restored)
	if stored, err := e.Snapshot(1); err != nil || !slices.Equal(stored, restored) {
		t.Errorf("the state is %v, error %v", stored, err)
	}
}
