package parquet_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/file/parquet"
	"github.com/weirstream/weir/connector/filesink"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// One job writes Parquet files, and another reads them.
func Example() {
	type Visit struct {
		User  string
		Pages int
	}
	dir, err := os.MkdirTemp("", "example")
	if err != nil {
		fmt.Println(err)
		return
	}
	defer os.RemoveAll(dir)
	out := filepath.Join(dir, "out")
	err = runner.Run(context.Background(), "write", func(job *stream.Job) {
		job.Checkpoints(checkpoint.Options{Interval: time.Second, Dir: filepath.Join(dir, "checkpoints")})
		sink := filesink.New(filesink.Local(out), parquet.PortableSinkFormat[Visit](parquet.Zstd))
		stream.To(stream.FromSlice(job, "visits", []Visit{{"ann", 3}}), "files", sink)
	})
	if err != nil {
		fmt.Println(err)
		return
	}
	err = runner.Run(context.Background(), "example", func(job *stream.Job) {
		stream.Print(stream.From(job, "visits", file.Source(out, parquet.Format[Visit]())), "")
	}, runner.WithParallelism(1))
	if err != nil {
		fmt.Println(err)
	}
	// Output:
	// 0> {ann 3}
}
