//go:build long

package writeahead

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/storagetest"
	"github.com/weirstream/weir/stream"
)

var errOutage = errors.New("connection refused")

func TestJobSurvivesAnOutageOfItsStorageWithoutARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newJob(t)
		numbers := make([]int, 300)
		for i := range numbers {
			numbers[i] = i
		}
		built := stream.NewJob("outage")
		stream.To(stream.From(built, "in", datagen.FromSlice(numbers, datagen.Rate(2))), "out", j.sink)
		g, err := built.Build()
		j.check(err)
		disk := storagetest.NewFaulty(j.blobs)
		running, err := local.New(g, local.Options{
			Storage: disk,
			Restart: checkpoint.None{},
			Checkpoint: checkpoint.Options{
				Interval:          time.Second,
				Timeout:           5 * time.Second,
				TolerableFailures: checkpoint.Unlimited,
			},
		})
		j.check(err)
		time.AfterFunc(10500*time.Millisecond, func() { // Twelve tries outlast several checkpoint timeouts.
			disk.Script(storagetest.Fault{Op: storagetest.Put, Times: 12, Err: errOutage})
		})
		j.check(running.Run(t.Context()))
		j.wantRows(numbers...)
	})
}

func TestProgressIsRecordedAndReadThroughAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newJob(t, MaxBacklog(2))
		disk := storagetest.NewFaulty(j.blobs)
		j.blobs = disk
		a := j.start()
		held := slices.Concat(a.barrier(1), a.barrier(2))
		j.check(a.writer.CheckpointComplete(1))
		j.check(a.writer.CheckpointComplete(2))

		disk.Script(storagetest.Fault{Op: storagetest.Put, Times: 5, Err: errOutage})
		j.check(a.commit(held))
		j.wantRows(1, 2)

		disk.Script(storagetest.Fault{Op: storagetest.Get, Times: 5, Err: errOutage})
		before := disk.Calls(storagetest.Get)
		j.check(a.writer.Write([]int{3}, []int64{3}))
		if reads := disk.Calls(storagetest.Get) - before; reads <= 5 {
			t.Errorf("the writer has continued after %d reads, none of which succeeded", reads)
		}
	})
}
