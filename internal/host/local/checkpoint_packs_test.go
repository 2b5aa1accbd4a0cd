//go:build long

package local_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/file"
	"github.com/weirstream/weir/savepoint"
)

// A job with many small files writes one pack for each checkpoint, restores it at any parallelism, and
// deletes it with the last checkpoint that needs it.
func TestSmallFilesArePacked(t *testing.T) {
	t.Parallel()
	for _, incremental := range []bool{false, true} {
		t.Run(fmt.Sprint("incremental=", incremental), func(t *testing.T) {
			keys := numbered("k", 400)
			// If the second round changed most keys, its checkpoint would have all state.
			j := newChainJob(t, keys, keys[:100], keys[:1], keys[:1], suffixed(keys, "?"))
			j.o.Parallelism = 10
			j.o.Checkpoint.Incremental = incremental
			j.o.Checkpoint.Retained = 1
			r := j.launch(t)
			// step takes a checkpoint in a round, which must refer to so many packs if it is incremental.
			step := func(round, shared int) {
				t.Helper()
				r.reach(j.gates[round])
				dir := snapshot.CheckpointDir("test", r.checkpoint())
				report, err := savepoint.VerifyIn(t.Context(), file.New(j.dir), dir, nil)
				if !incremental {
					shared = 1
				}
				if err != nil || len(report.Damage) > 0 || report.Files != shared {
					t.Fatalf("round %d: %+v, %v; want %d files", round, report, err, shared)
				}
			}
			step(0, 1)
			j.gates[0].Open()
			step(1, 2)
			r.kill()
			j.o.Parallelism = 9
			j.gates[1].Open()
			r = j.launch(t)
			step(2, 1)
			if incremental { // The next checkpoint replaces a pack that is lost.
				packs, _ := filepath.Glob(filepath.Join(j.dir, "test", "shared", "*-a2-*.pack"))
				if len(packs) != 1 || os.Remove(packs[0]) != nil {
					t.Fatalf("the packs are %v", packs)
				}
			}
			j.gates[2].Open()
			step(3, 1)
			r.kill()
			j.gates[3].Open()
			r = j.launch(t)
			r.reach(j.gates[4])
			r.suspend()
			wants := []string{"k1 4 4 4"}
			for _, k := range keys[1:100] {
				wants = append(wants, k+" 2 2 2")
			}
			for _, k := range keys[100:] {
				wants = append(wants, k+" 1 1 1")
			}
			want(t, "all state", j.out.Values(), wants...)
			checkpoints, _ := filepath.Glob(filepath.Join(j.dir, "test", "chk-*"))
			packs, _ := filepath.Glob(filepath.Join(j.dir, "test", "*", "*.pack"))
			report, err := savepoint.Verify(t.Context(), checkpoints[len(checkpoints)-1], nil)
			if err != nil || len(report.Damage) > 0 || len(packs) != report.Files {
				t.Errorf("the packs %v remain for %+v, %v", packs, report, err)
			}
		})
	}
}
