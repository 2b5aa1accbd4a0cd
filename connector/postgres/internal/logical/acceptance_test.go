//go:build long

package logical

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/internal/testutil/expect"
	tables "github.com/weirstream/weir/table"
)

// onePhase adapts the source to the suite, which needs a bounded input that it can read repeatedly, and
// takes no checkpoint for the hand-over. It reads either ranges, or a copy of a slot up to the end of the load.
type onePhase struct {
	*Source
	first Unassigned
}

func (onePhase) Bounded() bool { return true }

func (s onePhase) NewEnumerator(ctx connector.EnumeratorContext[Split], restored *Unassigned) (connector.Enumerator[Split, Unassigned], error) {
	e := &enumerator{Source: s.Source, ctx: ctx, reading: map[int]bool{}, begun: true, ready: true, unordered: s.first[0].Log == nil}
	e.takeBack(*cmp.Or(restored, &s.first))
	return onePhaseEnumerator{e}, nil
}

type onePhaseEnumerator struct{ *enumerator }

func (e onePhaseEnumerator) Start() error                   { return nil }
func (e onePhaseEnumerator) CheckpointComplete(int64) error { return nil }

func (e onePhaseEnumerator) endIdleReaders(err error) error {
	for _, subtask := range e.ctx.Readers() {
		if len(e.ranges) == 0 && e.log == nil && !e.reading[subtask] {
			err = errors.Join(err, e.ctx.NoMoreSplits(subtask))
			if e.unordered {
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
	return jobcontext.With(c.ReaderContext.Context(), func(v *jobcontext.Values) { v.DryRun = true })
}

func (s onePhase) NewReader(ctx connector.ReaderContext) (connector.Reader[Record, Split], error) {
	r, err := s.Source.NewReader(copyingContext{ctx})
	return onePhaseReader{r.(*Reader)}, err
}

type onePhaseReader struct{ *Reader }

func (r onePhaseReader) Poll(out *connector.Output[Record]) (connector.Status, error) {
	if r.loaded {
		out.FinishSplit(logSplitID)
		return connector.End, nil
	}
	return r.Reader.Poll(out)
}

func TestRealSlowSourceAcceptance(t *testing.T) {
	type edit = tables.Edit[int, item]
	s, slot, exec := newItemsSource(t)
	s.RangeBytes, s.WholeChanges = 2048, 1
	var splits Unassigned
	expect.NoError(t, s.WithConnection(t.Context(), func(conn *Conn) (err error) {
		prepared := setup{Source: s, conn: conn, origin: origin{Snapshot: 1, Slot: slot, Publication: slot}}
		splits, err = prepared.run(t.Context(), connector.NewRetry(t.Context(), "setup"))
		return err
	}))
	exec("UPDATE items SET other = 1 WHERE id <= 7")
	exec("UPDATE items SET other = 1 WHERE id > 7")
	var rows []Record
	for id := 1; id <= 15; id++ {
		rows = append(rows, Record{Edit: &edit{Key: id, Value: item{id, fmt.Sprint("item ", id)}}})
	}
	run := func(name string, first Unassigned, want []Record) {
		t.Run(name, func(t *testing.T) {
			connectortest.TestSource(t, connectortest.SourceSuite[Record, Split, Unassigned]{
				New: func() connector.Source[Record, Split, Unassigned] { return onePhase{s, first} }, Want: want, Points: 3,
				Key:  func(r Record) string { e := r.Edit.(*edit); return fmt.Sprint(e.Kind, e.Key, e.Value) },
				Time: func(r Record) int64 { return int64(cmp.Or(r.Edit.(*edit).Key, 16)) },
			})
		})
	}
	run("ranges", splits[:4], rows)
	run("log", splits[4:], append(rows, Record{Edit: &edit{Kind: tables.Prune}}))
}

// newItemsSource returns a source of the table items in a new schema of the real server, the name for its
// slot, and a function that runs statements in the schema.
func newItemsSource(t *testing.T) (s *Source, slot string, exec func(sql string)) {
	dir := os.Getenv("WEIR_POSTGRES")
	if dir == "" {
		t.Skip("WEIR_POSTGRES is not set: no real server")
	}
	url, err := os.ReadFile(filepath.Join(dir, "url"))
	expect.NoError(t, err)
	ctx, schema := context.WithoutCancel(t.Context()), "test_"+strings.ToLower(rand.Text()[:12])
	s, slot = sourceAt(strings.TrimSpace(string(url))+"&search_path="+schema), "weir_"+schema
	AddTable[int, item](s, "items")
	conn, err := s.Dial(ctx, nil)
	expect.NoError(t, err)
	exec = func(sql string) {
		_, err := conn.Exec(ctx, sql)
		expect.NoError(t, err)
	}
	exec("CREATE SCHEMA " + schema + `; CREATE TABLE items (id int PRIMARY KEY, name text, other int); ALTER TABLE items REPLICA IDENTITY FULL;
		INSERT INTO items SELECT i, 'item ' || i FROM generate_series(1, 15) i`)
	t.Cleanup(func() {
		defer conn.CloseAndWait()
		exec(`SET statement_timeout = '1min'; DO $$ BEGIN WHILE EXISTS (SELECT FROM pg_replication_slots WHERE (active OR temporary) AND slot_name ~ '` + schema + `')
			LOOP PERFORM pg_sleep(0.01); END LOOP; END $$`)
		exec("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = '" + slot + "'")
		exec("DROP PUBLICATION IF EXISTS " + slot + "; DROP SCHEMA " + schema + " CASCADE")
	})
	return s, slot, exec
}
