// Package jsonlines reads the input files of the examples, and prints their results. Both hold one JSON value per line.
package jsonlines

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/funcsink"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// Record is a decoded line of input.
type Record interface {
	// Time returns the event time.
	Time() time.Time
	// Missing returns the name of a required member that the record's line lacks, or "" if the line is complete.
	Missing(line []byte) string
}

// Read reads a file whose lines are out of order by at most disorder. One subtask reads the file, which keeps
// the order of its lines.
func Read[T Record](job *stream.Job, id, path string, disorder time.Duration) stream.Stream[T] {
	return stream.FromWith(job, id, file.Source(path, Format[T]()), []stream.Option{stream.Parallelism(1)},
		watermark.Bounded(disorder, T.Time))
}

// Format returns a file format that refuses incomplete lines. The source adds the file and the position to the error.
func Format[T Record]() file.Format[T] { return file.LinesOf[T](checked[T]{codec.JSON[T]()}) }

type checked[T Record] struct{ codec.Codec[T] }

func (c checked[T]) Decode(line []byte) (T, error) {
	record, err := c.Codec.Decode(line)
	if err != nil {
		return record, err
	}
	if member := record.Missing(line); member != "" {
		// Weir would hide a quoted name, as it hides the values of records.
		return record, fmt.Errorf("the record has no member %s", member)
	}
	return record, nil
}

// Print adds a sink that writes each record to out. Unlike stream.Print, it adds no label to the lines.
func Print[T any](records stream.Stream[T], id string, out io.Writer) {
	write := func(_ context.Context, batch []T) error {
		var lines bytes.Buffer
		enc := json.NewEncoder(&lines)
		enc.SetEscapeHTML(false)
		for _, record := range batch {
			if err := enc.Encode(record); err != nil {
				return err
			}
		}
		_, err := lines.WriteTo(out)
		return err
	}
	stream.To(records, id, funcsink.New(write, funcsink.Retries(0)), stream.Parallelism(1))
}
