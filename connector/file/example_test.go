package file_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// This job reads all CSV files of a directory, and then ends. With file.Watch it would wait for more.
func ExampleSource() {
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
	err = os.WriteFile(filepath.Join(dir, "visits.csv"), []byte("user,pages\nann,3\n"), 0o600)
	if err != nil {
		fmt.Println(err)
		return
	}
	err = runner.Run(context.Background(), "example", func(job *stream.Job) {
		stream.Print(stream.From(job, "visits", file.Source(dir, file.CSV[Visit]())), "")
	}, runner.WithParallelism(1))
	if err != nil {
		fmt.Println(err)
	}
	// Output:
	// 0> {ann 3}
}
