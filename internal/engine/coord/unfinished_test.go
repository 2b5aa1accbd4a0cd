package coord

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/testutil/storagetest"
)

// A task may acknowledge after the coordinator has ended. Shared files that a completed
// checkpoint needs stay.
func TestDiscardUnfinished(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		blobs := newStore()
		j := launch(t, blobs, checkpoint.Options{}, allSilent()...)
		j.begin()
		j.answerShared(1, nil, "L-a1-rows-0-1")
		j.begin()
		j.answer(source, 2)
		late := j.part(sink0, 2)
		late.Files = append(late.Files, putShared(t, blobs, "L-a1-rows-0-1"), putShared(t, blobs, "L-a1-rows-0-2"))
		synctest.Wait()
		j.crash()
		j.c.Ack(late)
		j.c.DiscardUnfinished(t.Context())
		wantStrings(t, "directories", directoriesOf(t, blobs), "chk-1", "ledger", "shared")
		wantStrings(t, "shared files", files(t, blobs, "job/shared"), "L-a1-rows-0-1")
	})
}

// The next start may restore a snapshot whose _metadata was being written.
func TestDiscardUnfinishedKeepsPossiblyPublishedSnapshot(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		blobs := storagetest.NewFaulty(newStore())
		j := launch(t, blobs, checkpoint.Options{})
		blobs.Script(storagetest.Fault{Op: storagetest.Get, Name: "job/ledger/*", Wait: make(chan struct{})})
		j.begin()
		j.crash()
		j.c.DiscardUnfinished(t.Context())
		if a := prepare(t, blobs, checkpoint.Options{}).attempt; a.RestoredDir != "job/chk-1" {
			t.Errorf("the next attempt restored %q", a.RestoredDir)
		}
	})
}

func TestAdviceToTolerateFailuresOnlyWhereItHelps(t *testing.T) {
	t.Parallel()
	for cause, helps := range map[error]bool{
		errors.New("disk full"): true,
		ErrTimeout:              false,
		recovery.ErrLedgerGone:  false,
		storage.ErrFatal:        false,
	} {
		err := NewCore(CoreOptions{}).tooManyFailures(&pending{id: 1}, fmt.Errorf("write: %w", cause))
		if !errors.Is(err, cause) || strings.Contains(err.Error(), "tolerable-failed-checkpoints") != helps {
			t.Errorf("%v: %v", cause, err)
		}
	}
}

// A checkpoint of a fenced attempt fails because the new attempt deletes its files.
func TestFencedAttemptGivesNoAdviceAboutItsCheckpoint(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		blobs, gone := newStore(), errors.New("no such directory")
		j := launch(t, blobs, checkpoint.Options{}, source)
		j.begin()
		prepare(t, blobs, checkpoint.Options{})
		j.c.Decline(source, 1, gone)
		err := j.attempt.WrapIfFenced(t.Context(), <-j.result)
		if !errors.Is(err, recovery.ErrFenced) || !errors.Is(err, gone) || strings.Contains(err.Error(), "tolerable") {
			t.Errorf("got %v", err)
		}
	})
}
