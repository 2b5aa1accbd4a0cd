package azure_test

import (
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/storage/azure"
	"github.com/weirstream/weir/stream"
)

// This job accepts an azblob:// URL wherever it accepts a directory.
func ExampleStorage() {
	build := func(job *stream.Job) { stream.Print(stream.FromSlice(job, "words", []string{"hello"}), "") }
	runner.Main("words", build, runner.WithStorage(azure.Storage()))
}
