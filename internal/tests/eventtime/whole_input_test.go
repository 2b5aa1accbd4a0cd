//go:build long

package eventtime

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/watermark"
)

// This file shows that the watermark of a source waits for all its input, without any option.

// Six servers have each written a log of the same hour. Every log is in order.
func TestFilesThatOverlapInTime(t *testing.T) {
	for _, parallelism := range []int{1, 2, 16} {
		inVirtualTime(t, func(f *fixture) {
			dir := f.TempDir()
			for server := range int64(6) {
				f.export(dir, slices.DeleteFunc(span(0, 3600), func(n int64) bool { return n%6 != server })...)
			}
			h := f.start(parallelism, func(j *stream.Job) stream.Stream[int64] {
				return minutes(stream.From(j, "logs", files(dir), inOrder))
			})
			f.must(h.Wait())
			f.want(slices.Repeat([]int64{60}, 60)...)
		})
	}
}

// Orders and payments are exported each hour, the payments a minute later. Every order is paid.
func TestExportThatArrivesAMinuteLater(t *testing.T) {
	inVirtualTime(t, func(f *fixture) {
		orders, payments := f.TempDir(), f.TempDir()
		h := f.start(2, func(j *stream.Job) stream.Stream[int64] {
			return pairs(stream.From(j, "orders", watched(orders), inOrder),
				stream.From(j, "payments", watched(payments), inOrder), "paid", 15*time.Minute)
		})
		for hour := range int64(3) {
			for _, dir := range []string{orders, payments} {
				f.export(dir, span(hour*3600, (hour+1)*3600)...)
				pass(time.Minute)
			}
		}
		f.wantCount(3*3600, h.Status().RecordsLate)
	})
}

// The topic as a whole is written in order.
func TestFirstRecordsOfANewPartitionCount(t *testing.T) {
	t.Run("source", func(t *testing.T) {
		f := newFixture(t, 1)
		f.addPartition(2, func(j *stream.Job) stream.Stream[int64] { return minutes(f.from(j, "a", f.topic("a"), inOrder)) })
	})
	for _, parallelism := range []int{1, 4} {
		t.Run(fmt.Sprint("assigner ", parallelism), func(t *testing.T) {
			f := newFixture(t, 1)
			f.addPartition(parallelism, func(j *stream.Job) stream.Stream[int64] {
				return minutes(stream.AssignEventTime(f.from(j, "a", f.topic("a"), watermark.Strategy[int64]{}), "time", inOrder))
			})
		})
	}
}

// addPartition writes a record to a new partition just before the old partition would close that record's window.
func (f *fixture) addPartition(parallelism int, build pipeline) {
	f.put("a", 0, 1)
	f.settle(f.start(parallelism, build), 1)
	grown, err := kadm.NewClient(f.client).UpdatePartitions(f.ctx, 2, "a")
	f.must(err)
	f.must(grown.Error())
	// The fixture's client would take seconds to learn of the partition.
	f.client, err = kgo.NewClient(kgo.SeedBrokers(f.broker.Addr()), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	f.must(err)
	f.Cleanup(f.client.Close)
	f.put("a", 1, 59)
	f.put("a", 0, 66)
	f.put("a", 1, 67)
	f.want(2)
}

// All input pauses before each file of sales. A command then keeps one subtask of the filter busy for ten seconds, so that
// the file's watermark reaches the windows through the other subtask first.
func TestWatermarkOfASourceDoesNotOvertakeItsRecords(t *testing.T) {
	const command = -1
	for _, folders := range []int{1, 2} {
		t.Run(fmt.Sprint(folders, " folders"), func(t *testing.T) {
			inVirtualTime(t, func(f *fixture) {
				sales, returns, commands := f.TempDir(), f.TempDir(), streamtest.NewSource[int64](f.T)
				strategy := inOrder.Idle(10 * time.Second)
				h := f.start(2, func(j *stream.Job) stream.Stream[int64] {
					all := stream.From(j, "sales", watched(sales), strategy)
					if folders == 2 {
						all = stream.Union(all, stream.From(j, "returns", watched(returns), strategy))
					}
					first := func(int64, int) int { return 0 }
					toFirst := stream.PartitionBy(commands.Stream(j, "commands", watermark.NoEventTime[int64]()), first)
					return minutes(stream.Filter(stream.Union(all, toFirst), func(n int64) bool {
						if n == command {
							<-time.After(10 * time.Second)
						}
						return n != command
					}))
				})
				for hour := range int64(8) {
					pass(time.Minute)
					commands.Push(command)
					f.export(sales, hour*3600, hour*3600+1800)
				}
				pass(time.Minute)
				f.wantCount(15, h.Status().RecordsLate)
			})
		})
	}
}
