package main

import (
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// row is the sum of a key in the window that ends at End.
type row struct {
	Key string `json:"key"`
	End int64  `json:"end"`
	Sum int64  `json:"sum"`
}

// pipeline is the job. ../peers/flink/src/main/java/anchor/Events.java and ProtobufEvents.java must do the same.
type pipeline struct {
	servers string
	// in is the input topic, and out is the prefix of the output topics.
	in, out string
	// ttl is how long Dedupe keeps an id.
	ttl time.Duration
	// rows and sum cover the results of both reports.
	rows, sum atomic.Int64
}

func (p *pipeline) outputs() []string {
	return []string{p.out + "clean", p.out + "pages", p.out + "visits"}
}

func (p *pipeline) build(j *stream.Job) { build(j, p, inJSON()) }

func build[E any](j *stream.Job, p *pipeline, f format[E]) {
	brokers := kafka.Brokers(p.servers)
	source := kafka.Source(p.in, f.codec, brokers, kafka.StartAt(kafka.Earliest()), kafka.Until(kafka.Latest()))
	all := stream.From(j, "in", source, watermark.Bounded(2*time.Second, f.time))
	clean := stream.Dedupe(stream.KeyBy(all, f.id), "dedupe", p.ttl)
	topic := p.out + "clean"
	stream.To(clean, "clean", kafka.KeyedSink(topic, kafka.StringKey(f.user), f.codec, brokers, kafka.ExactlyOnce(topic)))
	p.report(stream.Map(clean, f.pageRow), "pages", window.Tumbling(time.Minute))
	p.report(stream.Map(clean, f.userRow), "visits", window.Session(30*time.Second))
}

// report writes the milliseconds per key and window to a topic.
func (p *pipeline) report(small stream.Stream[row], name string, windows window.Assigner) {
	rowKey := func(r row) string { return r.Key }
	sums := stream.Aggregate(stream.KeyBy(small, rowKey), name, windows, agg.Sum(func(r row) int64 { return r.Sum }),
		func(key string, w window.Span, millis int64) row {
			p.rows.Add(1)
			p.sum.Add(millis)
			return row{key, w.End, millis}
		})
	topic := p.out + name
	stream.To(sums, name+"-out", kafka.KeyedSink(topic, kafka.StringKey(rowKey), codec.JSON[row](), kafka.Brokers(p.servers), kafka.ExactlyOnce(topic)))
}
