//go:build unix && (long || killpoints)

package killmatrix

import (
	"flag"
	"math"
	"strings"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/jetstream"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

const (
	partitions = 4
	keys       = 200
	windowSize = time.Second
	disorder   = 2 * time.Second
)

// reading is an input record.
type reading struct {
	Index int64 `json:"i"`
	Key   int64 `json:"k"`
	Value int64 `json:"v"`
	At    int64 `json:"at"`
}

func (r reading) time() time.Time { return time.UnixMilli(r.At) }
func (r reading) key() int64      { return r.Key }
func (r reading) value() int64    { return r.Value }

// numbered is a reading with its sequence number within its key, from 1. Each number must occur
// once, regardless of the order in which partitions are read.
type numbered struct {
	Reading reading `json:"reading"`
	Number  int64   `json:"n"`
}

// total is the sum of a key's values in a window.
type total struct {
	Key   int64 `json:"k"`
	Start int64 `json:"start"`
	Sum   int64 `json:"sum"`
}

// errAsked fails an attempt on demand.
type errAsked struct{}

func (errAsked) Error() string { return "failure asked for" }

type counter struct {
	n    state.Value[int64]
	fail *atomic.Bool
	// delay is the time that every tenth record takes.
	delay time.Duration
	// history is nil unless the state is on disk.
	history *history
}

func (c *counter) Process(ctx *stream.Ctx[int64, numbered], r reading) error {
	if c.fail.CompareAndSwap(true, false) {
		return errAsked{}
	}
	if c.delay > 0 && r.Index%10 == 0 {
		<-time.After(c.delay)
	}
	n, err := c.n.Get()
	if err == nil && c.history != nil {
		err = c.history.add(n)
	}
	if err != nil {
		return err
	}
	ctx.Emit(numbered{r, n + 1})
	return c.n.Set(n + 1)
}

// job is the job that is killed.
type job struct {
	servers, in, numbered, totals string
	// sink is a key of sinkKinds, and target is the destination of a sink other than Kafka.
	sink, target string
	// transactionTimeout is that of the Kafka sinks, or 0 for their default.
	transactionTimeout time.Duration
	// retain is how long the PostgreSQL sinks keep their published log.
	retain time.Duration
	// records is the length of the input, or 0 for an unbounded input.
	records int64
	// latest starts the source at the end of its input.
	latest bool
	// atLeastOnce makes the sinks at-least-once instead of exactly-once.
	atLeastOnce bool
	// fail, once set, fails the running attempt.
	fail atomic.Bool
	// idle is an option of the watermark strategy.
	idle time.Duration
	// disconnected gives each output its own source, so that the job consists of two pipelines.
	disconnected bool
	// allState passes the readings through every kind of state before they are numbered.
	allState bool
	// spills adds a history to the counter.
	spills bool
	// delay is the time that numbering every tenth reading takes.
	delay time.Duration
}

func (j *job) define(f *flag.FlagSet) {
	f.StringVar(&j.servers, "servers", "", "Kafka brokers")
	f.StringVar(&j.in, "in", "", "topic to read")
	f.StringVar(&j.numbered, "numbered", "", "topic for numbered records")
	f.StringVar(&j.totals, "totals", "", "topic for totals")
	f.StringVar(&j.sink, "sink", kafkaExactlyOnce, "kind of the sinks")
	f.StringVar(&j.target, "target", "", "database or directory to write to")
	f.DurationVar(&j.transactionTimeout, "transaction-timeout", 0, "timeout of Kafka's transactions")
	f.DurationVar(&j.retain, "retain", 0, "")
	f.Int64Var(&j.records, "records", 0, "length of the input")
	f.BoolVar(&j.latest, "latest", false, "start at the end of the input")
	f.BoolVar(&j.atLeastOnce, "at-least-once", false, "deliver at least once")
	f.DurationVar(&j.idle, "idle", 0, "idle timeout of partitions, 0 for none")
	f.BoolVar(&j.disconnected, "disconnected", false, "read the input once for each output")
	f.BoolVar(&j.allState, "all-state", false, "use timers and list, union and broadcast state")
	f.BoolVar(&j.spills, "spills", false, "add a map and a list that are large enough to spill")
	f.DurationVar(&j.delay, "delay", 0, "time to number every tenth reading")
}

func (j *job) brokers() kafka.ClientOption { return kafka.Brokers(strings.Split(j.servers, ",")...) }

func (j *job) build(s *stream.Job) {
	source := []kafka.SourceOption{j.brokers()}
	if j.records > 0 {
		source = append(source, kafka.Until(kafka.Specific(j.ends())))
	}
	if j.latest {
		source = append(source, kafka.StartAt(kafka.Latest()))
	}
	times := watermark.Bounded(disorder, reading.time)
	if j.idle > 0 {
		times = times.Idle(j.idle)
	}
	read := func(id string) stream.Keyed[int64, reading] {
		if j.sink == jetStream || j.sink == jetStreamCluster {
			return stream.KeyBy(stream.From(s, id, j.streamSource(), times), reading.key)
		}
		return stream.KeyBy(stream.From(s, id, kafka.Source(j.in, codec.JSON[reading](), source...), times), reading.key)
	}
	keyed := read("in")
	toNumber := keyed
	if j.disconnected {
		toNumber = read("in-again")
	}
	if j.allState {
		toNumber = throughAllState(s, toNumber)
	}
	count := func(r *state.Registry) *counter {
		c := &counter{n: state.ValueIn[int64](r, "n"), fail: &j.fail, delay: j.delay}
		if j.spills {
			c.history = newHistory(r)
		}
		return c
	}
	numbers := stream.Process(toNumber, "count", count)
	totals := stream.Aggregate(keyed, "total", window.Tumbling(windowSize), agg.Sum(reading.value),
		func(key int64, w window.Span, sum int64) total { return total{key, w.Start, sum} })
	j.addSinks(numbers, totals)
}

// streamSource reads the input from JetStream, where a subject stands for a partition.
func (j *job) streamSource() *jetstream.StreamSource[reading] {
	opts := []jetstream.SourceOption{jetstream.URL(j.target), jetstream.Until(jetstream.Sequence(uint64(j.records) + 1))}
	for p := range partitions {
		opts = append(opts, jetstream.Subjects(inSubject(p)))
	}
	if j.latest {
		opts = append(opts, jetstream.StartAt(jetstream.Latest()))
	}
	return jetstream.Source(inStream, codec.JSON[reading](), opts...)
}

// ends returns the end offsets of the complete input, even while it is still being written.
func (j *job) ends() map[string]map[int32]int64 {
	ends := map[int32]int64{}
	for p := range int64(partitions) {
		ends[int32(p)] = (j.records + partitions - 1 - p) / partitions
	}
	return map[string]map[int32]int64{j.in: ends}
}

// newReadings makes n readings with event times that are out of order within
// bounds, deterministically.
func newReadings(n int, random interface{ Int64N(int64) int64 }) []reading {
	const step = 5
	rs := make([]reading, n)
	for i := range rs {
		// A few keys have most of the records.
		key := int64(keys * math.Pow(float64(random.Int64N(1000))/1000, 2))
		rs[i] = reading{
			Index: int64(i), Key: key, Value: random.Int64N(1000),
			At: int64(i)*step - random.Int64N(disorder.Milliseconds()),
		}
	}
	return rs
}
