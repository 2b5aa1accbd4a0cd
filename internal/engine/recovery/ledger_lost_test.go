package recovery

import (
	"errors"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// resolveWith commits the restored committables, except for the lost ones, and returns the committed ones.
func (j *lossJob) resolveWith(lost ...string) ([]string, error) {
	sink := &lossyCommitter{fate: map[string]error{}}
	for _, name := range lost {
		sink.fate[name] = connector.ErrTransactionLost
	}
	err := j.a.ResolveSinks(j.Context(), map[string]stage.Committer{"rows": sink})
	return sink.committed, err
}

func TestRestoreAfterALostLedgerCommitsInANewLineage(t *testing.T) {
	j := newLossJob(t)
	old := j.a
	j.publish(1, nil, "1.0")
	j.publish(2, nil, "2.0", "2.1")
	j.emptyDirectory("job/ledger")
	expect.Error(t, old.StillNewest(t.Context()),
		"lifecycle rule", "delete what remains of memory:/job/ledger", "-s PATH")
	wantRefusal(t, j.start(StartOptions{}), "lifecycle rule", "-s PATH and the newest snapshot")
	if s := j.inspect(false).Snapshots[1]; s.Restore != "-s memory:/job/chk-2" {
		t.Errorf("the newest snapshot is offered by %q, and refused with %q", s.Restore, s.Refused)
	}

	j.mustStart(StartOptions{RestorePath: "memory:/job/chk-2"})
	j.mustStart(StartOptions{}) // The first start has ended before its commits.
	committed, err := j.resolveWith()
	expect.NoError(t, err)
	wantStrings(t, "committed", committed, "2.0", "2.1")
	if j.a.Lineage == old.Lineage || len(j.a.FormerLineages) > 0 {
		t.Errorf("lineage %s after %s, former lineages %v", j.a.Lineage, old.Lineage, j.a.FormerLineages)
	}
	if s := j.inspect(false).Snapshots[1]; !s.Committed {
		t.Error("the restored snapshot has no commit marker")
	}
}

// The paused attempt 1 has written the checkpoint with the largest id.
func TestLaterAttemptOfALostLedgerWins(t *testing.T) {
	j := newLossJob(t)
	paused := j.a
	j.publish(1, nil)
	j.mustStart(StartOptions{})
	j.publish(2, nil, "2.0")
	j.a = paused
	j.publish(3, nil, "3.0")
	j.emptyDirectory("job/ledger")
	for _, rewind := range []bool{false, true} {
		wantRefusal(t, j.start(StartOptions{RestorePath: "memory:/job/chk-3", Rewind: rewind}),
			"a later attempt wrote job/chk-2", "These snapshots can be restored: ", "-s memory:/job/chk-2")
	}
	j.mustStart(StartOptions{RestorePath: "memory:/job/chk-2"})

	// A second loss leaves the snapshots of two ledgers.
	j.publish(4, nil, "4.0")
	j.a = paused
	j.publish(5, nil, "5.0")
	j.emptyDirectory("job/ledger")
	wantRefusal(t, j.start(StartOptions{RestorePath: "memory:/job/chk-5"}), "a later attempt wrote job/chk-4")
	j.mustStart(StartOptions{RestorePath: "memory:/job/chk-4"})
}

// The transactions of the newest checkpoint have expired before the user noticed the loss of the ledger.
func TestLostTransactionsOfALostLedgerOfferAnExactRollback(t *testing.T) {
	j := newLossJob(t)
	j.publish(1, nil, "1.0")
	j.publish(2, nil, "2.0")
	j.emptyDirectory("job/ledger")
	j.mustStart(StartOptions{RestorePath: "memory:/job/chk-2"})
	_, err := j.resolveWith("2.0")
	wantRefusal(t, err, "-s memory:/job/chk-1 --rewind: this is exact")

	j.mustStart(StartOptions{RestorePath: "memory:/job/chk-1", Rewind: true})
	committed, err := j.resolveWith()
	expect.NoError(t, err)
	wantStrings(t, "committed again although checkpoint 2 proves the commit", committed)
}

// Record 3 of the new ledger is no claim, so only the attempt's own record 2 shows the replacement.
func TestAttemptNoticesALongerLedgerInPlaceOfItsOwn(t *testing.T) {
	j := newLossJob(t)
	old := j.a
	j.publish(1, nil)
	j.emptyDirectory("job/ledger")
	j.mustStart(StartOptions{RestorePath: "memory:/job/chk-1", Now: func() int64 { return 1 }})
	expect.NoError(t, j.a.RecordEnd(t.Context(), StoppedRecord, nil, Canceled))
	for range 2 {
		if err := old.StillNewest(t.Context()); !errors.Is(err, ErrLedgerGone) {
			t.Errorf("the attempt of the lost ledger got %v", err)
		}
	}
}
