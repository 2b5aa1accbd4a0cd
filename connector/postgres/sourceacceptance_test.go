//go:build long

package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/internal/base/jobcontext"
	tables "github.com/weirstream/weir/table"
)

// onePhase adapts the source to the suite, which needs a bounded input that it can read repeatedly, and
// takes no checkpoint for the hand-over. It reads either ranges, or a copy of a slot up to the end of the load.
type onePhase struct {
	*source
	first unassigned
}

func (onePhase) Bounded() bool { return true }

func (s onePhase) NewEnumerator(ctx connector.EnumeratorContext[split], restored *unassigned) (connector.Enumerator[split, unassigned], error) {
	e := &enumerator{source: s.source, ctx: ctx, reading: map[int]bool{}, begun: true, ready: true, unordered: s.first[0].Log == nil}
	e.takeBack(*cmp.Or(restored, &s.first))
	return onePhaseEnumerator{e}, nil
}

type onePhaseEnumerator struct{ *enumerator }

func (e onePhaseEnumerator) Start() error                   { return nil }
func (e onePhaseEnumerator) CheckpointComplete(int64) error { return nil }

func (e onePhaseEnumerator) endIdleReaders(err error) error {
	for _, subtask := range e.ctx.Readers() {
		if len(e.ranges) == 0 && e.log == nil && !e.reading[subtask] {
			if err = errors.Join(err, e.ctx.NoMoreSplits(subtask)); e.unordered {
				e.reading[subtask] = true // The reader gets no returned range.
			}
		}
	}
	return err
}

func (e onePhaseEnumerator) HandleSplitRequest(subtask int, host string) error {
	return e.endIdleReaders(e.enumerator.HandleSplitRequest(subtask, host))
}

func (e onePhaseEnumerator) AddReader(subtask int) error {
	delete(e.reading, subtask)
	return e.endIdleReaders(e.assign())
}

type copyingContext struct{ connector.ReaderContext }

func (c copyingContext) Context() context.Context {
	return jobcontext.WithDryRun(c.ReaderContext.Context())
}

func (s onePhase) NewReader(ctx connector.ReaderContext) (connector.Reader[sourceRecord, split], error) {
	r, err := s.source.NewReader(copyingContext{ctx})
	return onePhaseReader{r.(*sourceReader)}, err
}

type onePhaseReader struct{ *sourceReader }

func (r onePhaseReader) Poll(out *connector.Output[sourceRecord]) (connector.Status, error) {
	if r.loaded {
		out.FinishSplit(logSplitID)
		return connector.End, nil
	}
	return r.sourceReader.Poll(out)
}

func TestRealSlowSourceAcceptance(t *testing.T) {
	type edit = tables.Edit[int, item]
	db := newDB(t, followedItems)
	s, slot := newSourceOf[int, item](db, "items"), "weir_"+db.schema
	s.rangeBytes, s.wholeChanges = 2048, 1
	var splits unassigned
	must(t, withConnection(t.Context(), []Option{URL(db.url)}, func(conn *sourceConn) (err error) {
		prepared := setup{source: s, conn: conn, origin: origin{Snapshot: 1, Slot: slot, Publication: slot}}
		splits, err = prepared.run(t.Context(), connector.NewRetry(t.Context(), "setup"))
		return err
	}))
	db.exec("UPDATE items SET other = 1 WHERE id <= 7")
	db.exec("UPDATE items SET other = 1 WHERE id > 7")
	var rows []sourceRecord
	for id := 1; id <= 15; id++ {
		rows = append(rows, sourceRecord{Edit: &edit{Key: id, Value: items(id)[0]}})
	}
	run := func(name string, first unassigned, want []sourceRecord) {
		t.Run(name, func(t *testing.T) {
			connectortest.TestSource(t, connectortest.SourceSuite[sourceRecord, split, unassigned]{
				New: func() connector.Source[sourceRecord, split, unassigned] { return onePhase{s, first} }, Want: want, Points: 3,
				Key:  func(r sourceRecord) string { e := r.Edit.(*edit); return fmt.Sprint(e.Kind, e.Key, e.Value) },
				Time: func(r sourceRecord) int64 { return int64(cmp.Or(r.Edit.(*edit).Key, 16)) },
			})
		})
	}
	run("ranges", splits[:4], rows)
	run("log", splits[4:], append(rows, sourceRecord{Edit: &edit{Kind: tables.Prune}}))
}
