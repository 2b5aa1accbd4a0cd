package coord

import (
	"regexp"
	"testing"
	"testing/synctest"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/state/snapshot"
)

func TestRoutineCheckpointsAreNotLoggedAtInfoLevel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := launch(t, newStore(), checkpoint.Options{Timeout: second, TolerableFailures: 1})
		j.checkpoint()
		j.checkpoint()
		j.silent[sink1] = true
		if _, err := j.trigger(Request{Kind: snapshot.Checkpoint}); err == nil {
			t.Fatal("checkpoint 3 did not expire")
		}
		synctest.Wait()
		delete(j.silent, sink1)
		j.checkpoint()
		j.checkpoint()
		if _, err := j.trigger(Request{Kind: snapshot.Savepoint, Path: "/saved"}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait() // A checkpoint follows each savepoint.
		j.checkpoint()
		j.c.Suspend()
		if err := <-j.result; err != nil {
			t.Fatal(err)
		}
		var logged []string
		for _, m := range regexp.MustCompile(`level=INFO msg="snapshot completed".* (id=\d+ kind=\w+)`).FindAllStringSubmatch(j.log.String(), -1) {
			logged = append(logged, m[1])
		}
		wantStrings(t, "logged", logged, "id=1 kind=checkpoint", "id=4 kind=checkpoint", "id=6 kind=savepoint", "id=9 kind=final")
	})
}
