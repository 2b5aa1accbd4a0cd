package filesink_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector/filesink"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// This job writes JSON lines to a folder for each user.
func ExampleNew() {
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
	err = runner.Run(context.Background(), "example", func(job *stream.Job) {
		job.Checkpoints(checkpoint.Options{Interval: time.Second, Dir: filepath.Join(dir, "checkpoints")})
		sink := filesink.New(filesink.Local(filepath.Join(dir, "out")), filesink.JSONLines[Visit]()).
			WithFolder(func(v Visit) string { return filesink.HiveFolder("user", v.User) })
		stream.To(stream.FromSlice(job, "visits", []Visit{{"ann", 3}, {"bob", 1}}), "files", sink)
	}, runner.WithParallelism(1))
	if err != nil {
		fmt.Println(err)
		return
	}
	paths, _ := filepath.Glob(filepath.Join(dir, "out", "user=ann/*"))
	for _, path := range paths {
		text, _ := os.ReadFile(path)
		fmt.Print(string(text))
	}
	// Output:
	// {"User":"ann","Pages":3}
}
