//go:build long

package main

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/weirstream/weir/examples/internal/strict"
	"github.com/weirstream/weir/internal/testutil/natstest"
	"github.com/weirstream/weir/runner"
)

func TestRealCountsContinueAfterASuspension(t *testing.T) {
	o := options{url: natstest.Start(t).URL()}
	client := natstest.Connect(t, o.url)
	client.Create(jetstream.StreamConfig{Name: "IN", Subjects: []string{"in.>"}})
	out := client.Create(jetstream.StreamConfig{Name: "OUT", Subjects: []string{"out.>"}, AllowAtomicPublish: true})
	dir := t.TempDir()
	for round := range 2 {
		job, err := runner.Start(t.Context(), "counts", o.build, runner.WithLogger(strict.Logger(t)), runner.WithParallelism(1+round),
			runner.WithOption("execution.checkpointing.dir", dir), runner.WithOption("execution.checkpointing.interval", "50ms"))
		if err != nil {
			t.Fatal(err)
		}
		var want []string
		for n := 6 * round; n < 6*round+6; n++ {
			client.Put(fmt.Sprint("in.", n%3), fmt.Sprintf(`{"n":%d,"account":"a%d"}`, n, n%2))
			want = append(want, fmt.Sprintf(`{"n":%d,"account":"a%d","count":%d}`, n, n%2, n/2+1))
		}
		natstest.Await(t, func(context.Context) error {
			if got := client.Values("OUT", "out.counts"); len(got) < len(want) {
				return fmt.Errorf("the output is %q", got)
			}
			return nil
		})
		if err := job.Stop(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := client.Values("OUT", "out.counts"); !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
			t.Fatalf("round %d: got %q, want %q", round, got, want)
		}
		// The next round finds no marker, as after the stream's retention.
		if err := out.Purge(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}

func TestRealScheduledRunsReadWhatHasArrived(t *testing.T) {
	o := options{url: natstest.Start(t).URL()}
	client := natstest.Connect(t, o.url)
	client.Create(jetstream.StreamConfig{Name: "IN", Subjects: []string{"in.>"}})
	client.Create(jetstream.StreamConfig{Name: "OUT", Subjects: []string{"out.>"}, AllowAtomicPublish: true})
	dir := t.TempDir()
	var want []string
	for round, records := range []int{0, 300, 0, 7} {
		for range records {
			n := len(want)
			client.Put(fmt.Sprint("in.", n%3), fmt.Sprintf(`{"n":%d,"account":"a%d"}`, n, n%3))
			want = append(want, fmt.Sprintf(`{"n":%d,"account":"a%d","count":%d}`, n, n%3, n/3+1))
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		err := runner.Run(ctx, "counts", o.build, runner.WithLogger(strict.Logger(t)), runner.WithParallelism(1+5*round), runner.WithOption("execution.until-caught-up", "true"),
			runner.WithOption("execution.checkpointing.dir", dir), runner.WithOption("execution.checkpointing.interval", "1 min"))
		cancel()
		if got := client.Values("OUT", "out.counts"); err != nil || !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
			t.Fatalf("round %d: got %d results and the error %v, want %d results", round, len(got), err, len(want))
		}
	}
}
