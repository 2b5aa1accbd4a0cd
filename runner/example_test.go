package runner_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/signal"

	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// Run returns when the input has ended.
func ExampleRun() {
	err := runner.Run(context.Background(), "example", func(job *stream.Job) {
		stream.Print(stream.FromSlice(job, "words", []string{"hello"}), "")
	}, runner.WithParallelism(1))
	if err != nil {
		fmt.Println(err)
	}
	// Output:
	// 0> hello
}

// A service runs a job until Ctrl-C, and then stops the job with a final snapshot.
func ExampleStart() {
	build := func(job *stream.Job) {
		stream.Print(stream.From(job, "numbers", datagen.Source(-1, func(i int64) int64 { return i }, datagen.Rate(1))), "")
	}
	ctx := context.Background() // The end of the job's own context would cancel the job.
	job, err := runner.Start(ctx, "numbers", build, runner.WithLogger(slog.Default()),
		runner.WithOption("execution.checkpointing.interval", "10 s"),
		runner.WithOption("execution.checkpointing.dir", "/var/lib/numbers"))
	if err != nil {
		fmt.Println(err)
		return
	}
	interrupted, release := signal.NotifyContext(ctx, os.Interrupt)
	defer release()
	select {
	case <-job.Done():
		fmt.Println(job.Wait())
	case <-interrupted.Done():
		fmt.Println(job.Stop(ctx))
	}
}
