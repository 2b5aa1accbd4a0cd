//go:build long

package local_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
)

// TestRule03FinalSavepointIsMissing deletes the savepoint that a stop wrote to another directory. The
// job must not resume from an older snapshot, whatever its sinks guarantee. With --fresh it runs
// again.
func TestRule03FinalSavepointIsMissing(t *testing.T) {
	t.Parallel()
	for _, delivery := range []connector.Delivery{connector.AtLeastOnce, connector.ExactlyOnce} {
		t.Run(fmt.Sprint(delivery), func(t *testing.T) {
			dir := t.TempDir()
			savepoints := t.TempDir()
			gate := jobtest.NewGate()
			out := collect.New[string]()
			if delivery == connector.ExactlyOnce {
				out = collect.NewExactlyOnce[string]()
			}
			build := func(j *stream.Job) {
				in := jobtest.Script(j, "in", script(records("a"), hold(gate), records("b"))...)
				stream.To(in, "out", out)
			}
			r := launch(t, dir, local.Options{}, build)
			r.reach(gate)
			r.checkpoint()
			path, err := r.job.StopWithSavepoint(r.ctx, savepoints)
			if err != nil {
				t.Fatal(err)
			}
			r.end()
			if err := os.RemoveAll(path); err != nil {
				t.Fatal(err)
			}
			gate.Open()
			err = launch(t, dir, local.Options{}, build).result()
			expect.Error(t, err, "the ledger names "+path, "it is missing", "put it back", "-s "+filepath.Join(dir, "test", "chk-1"), "--fresh")
			if !errors.Is(err, recovery.ErrRefused) {
				t.Errorf("got %v, want a refusal", err)
			}
			want(t, "output", out.Values(), "a")
			launch(t, dir, local.Options{Fresh: true}, build).end()
			want(t, "output of a fresh start", out.Values(), "a", "a", "b")
		})
	}
}
