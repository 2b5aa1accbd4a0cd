package command

import (
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/connector/twophase"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// crashedWithThree simulates a job that died with three pending transactions of one subtask. It returns their ids,
// oldest first, which is not the order of their names.
func crashedWithThree(b *broker) (d *dir, ids []string) {
	d = newDir(b.T)
	d.lineages = int(time.Now().UnixNano() % 1e9) // many tests share the broker
	d.start(recovery.StartOptions{})
	w := b.writer(d.attempt, 0)
	defer w.Close()
	b.write(w, "first")
	b.precommit(w, 1)
	b.run("", d, "commit", "--yes", "--accept-duplicates").want(b.T, exitDone)
	if err := w.Committed(1); err != nil {
		b.Fatal(err)
	}
	var held []snapshot.Committable
	for i, slot := range []int{1, 2, 0} {
		b.write(w, string(rune('a'+i)))
		held = append(held, b.precommit(w, int64(2+i)))
		ids = append(ids, "pages.out."+twophase.Name{Lineage: d.attempt.Lineage, Attempt: 1, Operator: "rows", Slot: slot}.String())
	}
	d.publish(4, b.sink().CommittableCodec().Format(), held...)
	return d, ids
}

func TestTransactionsWithCopiesAreCommittedInOrder(t *testing.T) {
	expect.SkipWithoutLocks(t)
	brokersWithCopies(t, func(t *testing.T, b *broker) {
		d, ids := crashedWithThree(b)
		b.run("", d, "commit", "--yes", "--id", ids[1], "--checkpoint-dir", d.root).want(t, exitFailed, ids[1]+" follows "+ids[0], "start the job")
		b.run("", d, "commit", "--yes", "--checkpoint-dir", d.root).want(t, exitDone, "wrote its commit marker")
		b.awaitEnded(d)
		if got := b.committed(); !slices.Equal(got, []string{"first", "a", "b", "c"}) {
			t.Errorf("committed %q", got)
		}
	})
}

func TestAbortOfATransactionWithACopyLosesNothing(t *testing.T) {
	expect.SkipWithoutLocks(t)
	brokersWithCopies(t, func(t *testing.T, b *broker) {
		d, ids := crashedWithThree(b)
		b.run("", d, "abort", "--yes", "--id", ids[0], "--checkpoint-dir", d.root).want(t, exitDone, "recovery publishes its copy. Nothing is lost", ids[0]+": aborted")
		b.run("", d, "list", "--checkpoint-dir", d.root).want(t, exitDone, "recovery publishes its copy unless it is committed")
		b.run("", d, "commit", "--yes", "--id", ids[1], "--checkpoint-dir", d.root).want(t, exitFailed, ids[1]+" follows "+ids[0])
		if b.fake == nil { // kfake forgets the outcome and the start of a transaction.
			b.run("", d, "commit", "--yes", "--id", ids[1], "--accept-duplicates").want(t, exitFailed, ids[1]+" follows "+ids[0])
		}
		b.run("", d, "commit", "--yes", "--id", ids[1], "--accept-loss", "--checkpoint-dir", d.root).want(t, exitDone, ids[1]+": committed")
		b.run("", d, "abort", "--yes", "--checkpoint-dir", d.root).want(t, exitDone, ids[2]+": aborted")
	})
}

// brokersWithCopies is brokers for a sink with ExactlyOnce, whose marker topic only a committer would create.
func brokersWithCopies(t *testing.T, test func(t *testing.T, b *broker)) {
	brokers(t, func(t *testing.T, b *broker) {
		b.markers = b.topic + "-markers"
		if _, err := b.adm.CreateTopic(t.Context(), 1, 1, nil, b.markers); err != nil {
			t.Fatal(err)
		}
		test(t, b)
	})
}
