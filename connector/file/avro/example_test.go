package avro_test

import (
	"time"

	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/file/avro"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// This job prints the records of the Avro files below the directory archive.
func ExampleFormat() {
	type Visit struct {
		User string    `avro:"user"`
		At   time.Time `avro:"at,timestamp-millis"`
	}
	runner.Main("visits", func(job *stream.Job) {
		stream.Print(stream.From(job, "visits", file.Source("archive/**/*.avro", avro.Format[Visit]())), "")
	})
}
