//go:build long

package kafka

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/storage/mem"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
)

// Rule 10: a job that tolerates all checkpoint failures still fails if a record cannot be written,
// and the next attempt writes the record.
func TestRule10FailedRecordIsNotATolerableFailure(t *testing.T) {
	parallel(t)
	protocols(t, func(t *testing.T, c *cluster) {
		in := c.topic(1)
		out := c.topic(1)
		blobs := mem.New()
		c.put(in, 0, "a", "b", "c")
		run := func(tooLarge string) error {
			o := local.Options{Storage: blobs, Restart: checkpoint.None{}, Checkpoint: checkpoint.Options{
				Dir: checkpoint.Memory, Interval: 20 * time.Millisecond, TolerableFailures: checkpoint.Unlimited,
			}}
			job := jobtest.Job(t, o, func(j *stream.Job) {
				s := stream.From(j, "in", Source(in, text{}, StartAt(Earliest()), Until(Latest()), c.brokers()))
				stream.To(s, "out", SinkFunc(out, func(v string, r *Record) error {
					r.Value = []byte(v)
					if v == tooLarge {
						r.Value = make([]byte, 2<<20)
					}
					return nil
				}, ExactlyOnce("p"), c.brokers(), quick))
			})
			return job.Run(c.deadline())
		}
		if err := run("b"); !errors.Is(err, kerr.MessageTooLarge) {
			t.Fatalf("the job ended with %v, want the record that is too large", err)
		}
		if err := run(""); err != nil {
			t.Fatal(err)
		}
		for ctx := c.deadline(); c.blocked(out) && backoff.Sleep(ctx, minPause); {
		}
		wantValues(t, c.committed(out), "a", "b", "c")
	})
}

// Failure 45: a transaction that a zombie opens after the sweep during recovery is aborted by a
// later sweep.
func TestFailure45LateOrphanIsSweptLater(t *testing.T) {
	parallel(t)
	protocols(t, func(t *testing.T, c *cluster) {
		j := newJob(c)
		j.start(1, nil)
		zombie := j.writers[0]
		parts := j.parts
		committer := j.committer
		j.writers, j.parts, j.committer = nil, nil, nil
		j.start(1, nil)
		j.write(1)
		j.full()
		j.awaitMarkers()
		if err := errors.Join(zombie.Write([]string{"0:99"}, []int64{now()}), zombie.Flush(j.deadline())); err != nil {
			t.Fatal(err)
		}
		if !c.blocked(j.topic) {
			t.Fatal("the zombie has no open transaction")
		}
		j.write(2) // in the current attempt's transaction, which must stay open
		if err := j.committer.Sweep(j.deadline(), func() error { return nil }); err != nil {
			t.Fatal(err)
		}
		j.full()
		j.wantExact([]int{3})
		(&job{parts: parts, committer: committer}).crash()
	})
}
