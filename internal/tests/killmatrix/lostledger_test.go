//go:build unix && (long || killpoints)

package killmatrix

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/twophase"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/storage/file"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// The ledger is deleted under a running job, or after a kill. The user then follows the manual, and the output must
// be exact. The flag -s stays in the command, as with a supervisor.
func TestLostLedger(t *testing.T) {
	eachSeed(t, func(t *testing.T, seed uint64) {
		c := newCampaign(t, seed, 20_000)
		pending := 0
		for round := 0; round < 4 || pending == 0 && round < 20; round++ {
			c.loseLedger(round%2 == 0)
			s := c.offeredSnapshot()
			pending += len(s.Open)
			c.flags = []string{"-s", filepath.Join(c.checkpointDir, s.Path)}
			p := c.start("")
			if p.await(t, "started").kind == "exited" {
				t.Fatalf("the job has not restored %s\n%s", s.Path, p.tail())
			}
			c.want(p, p.kill(t), -1)
			all.kills.Add(1)
			c.abortLineage(s.Lineage)
		}
		if pending == 0 && *sinkName != postgresUpsert {
			t.Error("no restored snapshot had pending output")
		}
		c.conclude()
	})
}

// loseLedger runs the job for some checkpoints, and deletes its ledger while it runs or after a kill.
func (c *campaign) loseLedger(whileRunning bool) {
	c.Helper()
	p := c.start("")
	if !p.awaitCompleted(c.T, 2+c.random.IntN(3)) {
		c.Fatalf("the job has ended\n%s", p.tail())
	}
	if !whileRunning {
		c.want(p, p.live(c.T, c.life()/4, func(event) {}), -1)
		all.kills.Add(1)
	}
	expect.NoError(c.T, os.RemoveAll(filepath.Join(c.checkpointDir, "killmatrix", recovery.LedgerName)))
	if whileRunning {
		c.want(p, p.await(c.T, "exited"), exitFailed)
	}
}

// offeredSnapshot returns the snapshot that "weir checkpoints" offers without --rewind.
func (c *campaign) offeredSnapshot() recovery.TimelineSnapshot {
	c.Helper()
	o := recovery.InspectOptions{Job: "killmatrix", Blobs: file.New(c.checkpointDir)}
	line, err := recovery.Inspect(c.Context(), o)
	expect.NoError(c.T, err)
	for _, s := range slices.Backward(line.Snapshots) {
		if s.Restore != "" && !strings.Contains(s.Restore, "--rewind") {
			return s
		}
	}
	c.Fatalf("no snapshot is offered: %+v", line.Snapshots)
	return recovery.TimelineSnapshot{}
}

// abortLineage removes the output of a lost lineage that its last checkpoint did not list.
func (c *campaign) abortLineage(lineage string) {
	c.Helper()
	switch o := c.output.(type) {
	case topicOutput:
		tool := kafka.NewTransactions(kafka.Brokers(strings.Split(c.address, ",")...))
		defer tool.Close()
		open, err := tool.List(c.Context(), false, func(_ string, n twophase.Name) bool { return n.Lineage == lineage })
		expect.NoError(c.T, err)
		for _, txn := range open {
			if txn.State == "Ongoing" {
				expect.NoError(c.T, tool.Abort(c.Context(), txn.Transaction))
			}
		}
	case tableOutput:
		const prepared = "SELECT gid FROM pg_prepared_xacts WHERE database = current_database()"
		for _, id := range query(o, prepared, pgx.RowTo[string]) {
			if strings.Contains(id, lineage) {
				o.exec("ROLLBACK PREPARED '" + id + "'")
			}
		}
	case fileOutput:
		for _, sink := range []string{"numbered", "totals"} {
			expect.NoError(c.T, os.RemoveAll(filepath.Join(o.dir, sink, "_weir", lineage)))
		}
	}
}
