//go:build long

package local_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
)

// callLog is a sink and its only writer. It implements all optional interfaces of a writer.
type callLog struct {
	calls chan string
	delay time.Duration
}

func (l callLog) note(format string, args ...any) error {
	l.calls <- fmt.Sprintf(format, args...)
	return nil
}

func (callLog) Delivery() connector.Delivery                      { return connector.AtLeastOnce }
func (callLog) CommittableCodec() codec.Codec[connector.NoCommit] { return connector.NoCommitCodec{} }
func (l callLog) NewWriter(connector.SinkContext) (connector.Writer[string, connector.NoCommit], error) {
	return l, nil
}

func (callLog) NewCommitter(connector.CommitterContext) (connector.Committer[connector.NoCommit], error) {
	return nil, nil
}
func (l callLog) Write(vals []string, _ []int64) error        { return l.note("write %v", vals) }
func (l callLog) Flush(context.Context) error                 { return l.note("flush") }
func (l callLog) Finish(context.Context) error                { return l.note("finish") }
func (l callLog) CheckpointComplete(id int64) error           { return l.note("complete %d", id) }
func (l callLog) FlushDelay() time.Duration                   { return l.delay }
func (callLog) PreCommit(int64) ([]connector.NoCommit, error) { return nil, nil }
func (callLog) Committed(int64) error                         { return nil }
func (callLog) Close() error                                  { return nil }

func (l callLog) want(r *run, want ...string) {
	r.t.Helper()
	var got []string
	for range want {
		select {
		case call := <-l.calls:
			got = append(got, call)
		case <-r.ctx.Done():
		}
	}
	if !slices.Equal(got, want) {
		r.t.Fatalf("the writer got the calls %q, want %q", got, want)
	}
}

func launchCallLog(t *testing.T, delay time.Duration) (*run, callLog, *jobtest.Gate) {
	t.Helper()
	log, gate := callLog{make(chan string, 100), delay}, jobtest.NewGate()
	return launch(t, t.TempDir(), local.Options{}, func(j *stream.Job) {
		stream.To(jobtest.Script(j, "in", jobtest.R("a", 1), jobtest.Hold[string](gate)), "out", log)
	}), log, gate
}

func TestWriterFinishesAtSavepointsAndAtTheEnd(t *testing.T) {
	t.Parallel()
	r, log, gate := launchCallLog(t, 0)
	r.reach(gate)
	r.checkpoint()
	log.want(r, "write [a]", "flush", "complete 1")
	if _, err := r.job.TakeSavepoint(r.ctx, t.TempDir()); err != nil {
		t.Fatal(err)
	}
	log.want(r, "finish", "flush")
	gate.Open()
	log.want(r, "finish", "flush", "finish", "flush") // The end of the input, and the final snapshot.
	r.end()
}

func TestWriterIsFlushedOnceWhenTheInputPauses(t *testing.T) {
	t.Parallel()
	r, log, _ := launchCallLog(t, time.Millisecond)
	log.want(r, "write [a]", "flush")
	r.job.Suspend()
	log.want(r, "finish", "flush")
	r.end()
}
