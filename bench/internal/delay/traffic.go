package delay

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/codec"
)

// tick is the time between two sends. It does not divide a second, so windows end at all distances from a send.
const tick = 3100 * time.Microsecond

func (r Run) newProducer(topic string) (*kgo.Client, error) {
	options := []kgo.Opt{kgo.ProducerLinger(0), kgo.DefaultProduceTopic(topic)}
	if r.RoundRobin {
		options = append(options, kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	}
	return kgo.NewClient(slices.Concat(r.Client, options)...)
}

// feeder writes the input of a run.
type feeder struct {
	producer *kgo.Client
	keys     int64
	results  *samples
	// fail ends the run.
	fail func(error)
}

// preload gives each key its state. These records are due at 0, so their results are not timed.
func (f *feeder) preload(ctx context.Context) {
	for key := int64(0); key < f.keys && ctx.Err() == nil; key++ {
		f.producer.Produce(ctx, record(key, 0), f.produced)
	}
	f.produced(nil, f.producer.Flush(ctx))
}

// feed sends on a fixed schedule until done is closed. A record carries its scheduled time, so a late send counts as
// delay.
func (f *feeder) feed(ctx context.Context, done <-chan struct{}, rate int64) {
	began, sent := time.Now(), int64(0)
	timer := time.NewTimer(0)
	defer timer.Stop()
	for due := began; ; due = due.Add(tick) {
		timer.Reset(time.Until(due))
		select {
		case <-timer.C:
		case <-done:
			return
		}
		total := int64(due.Sub(began).Seconds() * float64(rate))
		f.results.expect(due.UnixMicro(), int(total-sent))
		for ; sent < total; sent++ {
			f.producer.Produce(ctx, record(rand.Int64N(f.keys), due.UnixMicro()), f.produced)
		}
	}
}

func (f *feeder) produced(_ *kgo.Record, err error) {
	if err != nil {
		f.fail(fmt.Errorf("write the input: %w", err))
	}
}

// record returns an Event of about 250 bytes of JSON, most of which is random text.
func record(key, due int64) *kgo.Record {
	name := strconv.AppendInt([]byte("user-"), key, 10)
	value := fmt.Appendf(make([]byte, 0, 280), `{"key":"%s","due":%d,"pad":"`, name, due)
	for range 16 {
		value = strconv.AppendUint(value, rand.Uint64(), 36)
	}
	return &kgo.Record{Key: name, Value: append(value, `"}`...)}
}

// consume times the committed results in topic until it fails or ctx is canceled.
func (r Run) consume(ctx context.Context, topic string, results *samples) error {
	consumer, err := kgo.NewClient(slices.Concat(r.Client, []kgo.Opt{
		kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.MetadataMinAge(200 * time.Millisecond), kgo.FetchMaxWait(500 * time.Millisecond),
	})...)
	if err != nil {
		return err
	}
	defer consumer.Close()
	events := codec.JSON[Event]()
	for {
		fetches := consumer.PollFetches(ctx)
		now := time.Now().UnixMicro()
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("read the results: %w", err)
		}
		for result := range fetches.RecordsAll() {
			e, err := events.Decode(result.Value)
			if err != nil {
				return fmt.Errorf("decode a result: %w", err)
			}
			results.add(e.Due, now)
		}
	}
}
