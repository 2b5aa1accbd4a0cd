package stage

import (
	"github.com/weirstream/weir/agg"
	"math"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/eventtime/splittime"
	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/window"
)

// appender adds size bytes per record, and takes delay for that.
type appender struct {
	agg.Aggregator[float64, []byte, int]
	size  int
	delay time.Duration
}

func (appender) Init(*[]byte) {}

func (a appender) Add(acc *[]byte, _ float64) error {
	if a.delay > 0 {
		<-time.After(a.delay)
	}
	*acc = append(*acc, make([]byte, a.size)...)
	return nil
}

// tallyChannel counts what a writer sends. It is also the consumer's end.
type tallyChannel struct {
	recordingChannel
	queue
	limit, plain, aggregated int
	rejoined                 int64
}

func (c *tallyChannel) BatchLimit() int    { return c.limit }
func (c *tallyChannel) Rejoin(idles int64) { c.rejoined = idles }
func (c *tallyChannel) Rejoined() int64    { return c.rejoined }

func (c *tallyChannel) Push(e Element) {
	switch b, _ := e.Batch.(*Rows); {
	case b == nil:
		c.queue = append(c.queue, e)
		return
	case HoldsPartials(b):
		for _, p := range Vals[Partial[[]byte]](b) {
			c.aggregated += int(p.Records)
		}
	default:
		c.plain += b.Len()
	}
	e.Batch.Recycle()
}

// aggregateKeys passes n records to a new writer, and does not flush it.
func aggregateKeys(t *testing.T, a appender, c *tallyChannel, n int, key func(i int) float64) Writer {
	edge := NewAggregatingEdge[float64, float64, []byte, int](NewHashEdge(func(v float64) float64 { return v }), windowkind.Assigner(window.Tumbling(time.Second)), a)
	w, err := edge.NewWriter(graph.Hash, []Channel{c}, 0, 128)
	vals := make([]float64, 100)
	b := rowsOf(vals, make([]int64, 100))
	for first := 0; first < n && err == nil; first += len(vals) {
		for i := range vals {
			vals[i] = key(first + i)
		}
		err = w.Receiver().Receive(b)
	}
	if err != nil {
		t.Fatal(err)
	}
	return w
}

func TestWriterAggregatesOnlyIfItPays(t *testing.T) {
	const n = 1_000_000
	for name, c := range map[string]struct {
		key   func(i int) float64
		delay time.Duration
		pays  bool
	}{
		"few keys":      {key: func(i int) float64 { return float64(i % 1000) }, pays: true},
		"hot key":       {key: func(i int) float64 { return float64(i * (i % 3 / 2)) }, pays: true},
		"later hot key": {key: func(i int) float64 { return float64(min(i, 50_000)) }, pays: true},
		"unique keys":   {key: func(i int) float64 { return float64(i) }},
		"NaN":           {key: func(int) float64 { return math.NaN() }},
		"slow function": {key: func(int) float64 { return 0 }, delay: time.Millisecond},
	} {
		synctest.Test(t, func(t *testing.T) {
			ch := &tallyChannel{limit: math.MaxInt}
			aggregateKeys(t, appender{delay: c.delay}, ch, n, c.key).Control(Element{Kind: CheckpointBarrier})
			if ch.plain+ch.aggregated != n || c.pays && ch.plain > n/10 || !c.pays && ch.aggregated > n/10 {
				t.Errorf("%s: %d records were aggregated, and %d were not", name, ch.aggregated, ch.plain)
			}
		})
	}
}

func TestWriterHoldsBackLittle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const n = minPause/100*100 + 2000
		for limit, size := range map[int]int{10: 0, math.MaxInt: maxPartialBytes / 100} {
			ch := &tallyChannel{limit: limit}
			aggregateKeys(t, appender{size: size}, ch, n, func(i int) float64 { return float64(i) })
			if held := n - ch.plain - ch.aggregated; held > 100 {
				t.Errorf("the writer holds %d accumulators of %d bytes at a batch limit of %d", held, size, limit)
			}
		}
	})
}

// A record that overtakes a partial aggregate could make the consumer's sum overflow.
func TestWriterSendsPartialsBeforeABatchThatItPassesOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const n = minPause/100*100 + 2000
		ch := &tallyChannel{limit: math.MaxInt}
		w := aggregateKeys(t, appender{}, ch, n, func(int) float64 { return 0 }).(*aggregatingWriter)
		w.round.pause = 1 // A bad record has the same effect on its batch.
		if err := w.receive(rowsOf([]float64{0}, []int64{0})); err != nil || ch.aggregated == 0 {
			t.Errorf("the writer still holds its partial aggregate; error: %v", err)
		}
	})
}

// While a producer believes that it has rejoined, the consumer's watermark must not exceed its own.
func TestRejoinedProducerHoldsBackTheConsumer(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	combiner := splittime.NewCombiner(3)
	resumed := 0
	var channels [3]struct {
		tallyChannel
		producer  idleness
		consumer  rejoiner
		watermark int64
	}
	for range 20_000 {
		i := r.IntN(len(channels))
		c := &channels[i]
		switch r.IntN(16) {
		case 0:
			c.producer.sent++
			c.Push(Element{Kind: Idle})
		case 1, 2:
			c.Push(Element{Kind: Active})
		case 3, 4, 5:
			c.watermark = max(c.watermark, max(combiner.Watermark(), 0)+r.Int64N(20)-10)
			c.Push(Element{Kind: Watermark, Time: c.watermark})
		default:
			e, _ := c.Poll()
			c.consumer.observe(c, e, combiner.Watermark())
			switch e.Kind {
			case Idle:
				combiner.SetIdle(i)
			case Active:
				combiner.SetActive(i)
			case Watermark:
				combiner.Advance(i, e.Time)
			}
		}
		if c.producer.sent > 0 && c.producer.rejoined([]Channel{c}) {
			resumed++
			if combiner.Watermark() > c.watermark {
				t.Fatalf("the consumer is at %d, and the producer at %d", combiner.Watermark(), c.watermark)
			}
		}
	}
	if resumed == 0 {
		t.Error("no producer has rejoined")
	}
}
