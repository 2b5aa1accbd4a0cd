package main

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
)

// builder returns the function that builds the job: one source, and each of the -shapes behind it.
func (m *machine) builder() (func(*stream.Job), error) {
	known := m.knownShapes()
	for _, name := range m.shapes {
		if known[name] == nil {
			return nil, fmt.Errorf("-shapes has %q: use all, or some of %v", name, slices.Sorted(maps.Keys(known)))
		}
	}
	return func(j *stream.Job) {
		in := m.source(j)
		for _, name := range m.shapes {
			discard(known[name](in, name), name)
		}
	}, nil
}

// discard ends the output of the operator or the shape with an id.
func discard[T any](out stream.Stream[T], id string) {
	stream.To(out, id+"-out", connector.Discard[T]())
}

func (m *machine) source(j *stream.Job) records {
	if m.input == "records" {
		generator := gated{Sequence: datagen.Source(-1, m.generate), gate: &m.gate, generate: m.generate}
		byStep := watermark.Bounded(0, func(r Record) time.Time { return hour(r.Step) })
		return stream.FromWith(j, "in", generator, []stream.Option{stream.Parallelism(1)}, byStep)
	}
	return stream.TryMap(m.lines(j), func(line string) (Record, error) {
		index, err := strconv.ParseInt(line, 10, 64)
		m.gate.emitted.Add(1)
		return m.generate(index), err
	})
}

// lines reads the indexes of the records from files or from topics.
func (m *machine) lines(j *stream.Job) stream.Stream[string] {
	byIndex := watermark.Bounded(time.Hour, func(line string) time.Time {
		index, _ := strconv.ParseInt(line, 10, 64) // The next operator reports an error.
		return hour(m.stepOf(index))
	}).Idle(time.Second)
	if m.input == "files" {
		in := file.In(file.Remote(m.bucket, "remote://bucket/"))
		return stream.From(j, "in", file.Source("in", file.Lines(), in, file.Watch(m.scan), file.Remember(m.scan)), byIndex)
	}
	topics := kafka.Source("", codec.String(),
		kafka.Pattern("^in-.*"), kafka.DiscoverEvery(m.scan), kafka.Group("aging"), kafka.Brokers(m.brokerAddress))
	return stream.From(j, "in", topics, byIndex)
}

// hour returns the event time of a step.
func hour(step int64) time.Time { return time.Unix(step*3600, 0) }
