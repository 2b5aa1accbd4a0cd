//go:build long

package postgres

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/stream"
	tables "github.com/weirstream/weir/table"
)

// runScheduled makes a scheduled run that sends the changes of the table items to out.
func (f *follower) runScheduled(out *collect.Sink[tables.Change[int, item]]) {
	f.t.Helper()
	j := stream.NewJob("test")
	stream.To(tables.Changes(Table[int, item](Open(j, "db"), "items"), "changes"), "out", out)
	g, err := j.Build()
	expect.NoError(f.t, err)
	g.ScheduledRun = true
	job, err := local.New(g, f.options)
	expect.NoError(f.t, err)
	ctx, cancel := context.WithTimeout(f.t.Context(), time.Minute)
	defer cancel()
	expect.NoError(f.t, job.Run(jobcontext.With(ctx, func(v *jobcontext.Values) { v.Postgres = f.settings })))
	f.awaitInactive()
}

func TestRealScheduledRunsReadTheLogAndAdvanceTheSlot(t *testing.T) {
	f, out := newFollower(newDB(t, followedItems)), collect.NewExactlyOnce[tables.Change[int, item]]()
	f.runScheduled(out)
	for i, sql := range []string{
		"INSERT INTO items SELECT i, 'new' FROM generate_series(100, 20000) i",
		"SELECT",
		"DELETE FROM items WHERE id > 10; UPDATE items SET name = 'changed'",
	} {
		f.exec(sql)
		// CHECKPOINT logs a point from which a slot can restart, as a busy server does every 15 s.
		f.exec("CHECKPOINT")
		released := f.slotReached("restart_lsn")
		f.exec("CHECKPOINT")
		confirmed := f.slotReached("confirmed_flush_lsn")
		f.options.Parallelism = []int{16, 1, 2}[i]
		f.runScheduled(out)
		if !confirmed() {
			t.Errorf("after %s: the run has not advanced the slot", sql)
		}
		if !released() {
			t.Errorf("after %s: the server keeps the log that the run has read", sql)
		}
		rows := map[int]string{}
		for _, c := range out.Values() {
			delete(rows, c.Key)
			if c.New != nil {
				rows[c.Key] = fmt.Sprint(c.Key, " ", c.New.Name)
			}
		}
		if got, want := slices.Sorted(maps.Values(rows)), slices.Sorted(slices.Values(f.texts(itemRows))); !slices.Equal(got, want) {
			t.Fatalf("after %s: got %d rows, want the %d rows of the table", sql, len(got), len(want))
		}
	}
}
