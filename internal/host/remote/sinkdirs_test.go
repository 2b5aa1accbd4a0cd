package remote_test

import (
	"path/filepath"
	"testing"

	"github.com/weirstream/weir/connector/filesink"
	"github.com/weirstream/weir/internal/control/setaside"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/host/remote"
	"github.com/weirstream/weir/stream"
)

func TestSinkDirectoryThatAWorkerDoesNotSeeIsFatal(t *testing.T) {
	t.Parallel()
	for i, name := range []string{"output", "dead letters", "bad records"} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			build := func(dirs [3]string) *graph.Graph {
				f.build(func(j *stream.Job) stream.Stream[record] {
					s := read(j, "in", newFeed(10).release(10))
					stream.To(s, "files", filesink.New(filesink.Local(dirs[0]), filesink.JSONLines[record](), filesink.DeadLetters(filesink.Local(dirs[1]))))
					return count(s)
				})
				f.must(setaside.Add(f.job.Graph, f.job.Graph.Nodes[0], dirs[2], setaside.Options{ExactlyOnce: true}))
				return f.job.Graph
			}
			shared := [3]string{t.TempDir(), t.TempDir(), t.TempDir()}
			private := shared
			private[i] = t.TempDir()
			other := build(private)
			build(shared)
			f.inSlot = func(slot int, job *remote.Job) {
				if slot == 1 {
					job.Graph = other
				}
			}
			f.start().wantFailure(true, private[i], "is not shared")

			f.inSlot = nil
			f.start().finish()
			if left, err := filepath.Glob(filepath.Join(shared[i], "_weir", "_witnesses", "*")); err != nil || len(left) > 0 {
				t.Errorf("witnesses are left: %v, %v", left, err)
			}
		})
	}
}
