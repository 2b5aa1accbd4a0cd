package stage

import (
	"context"
	"maps"
	"math"
	"math/bits"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/eventtime/frontier"
)

// Metrics holds the metrics of one operator in one subtask. The stage updates them once per batch,
// and any goroutine may read them.
type Metrics struct {
	RecordsIn  atomic.Int64
	RecordsOut atomic.Int64
	// Late counts records dropped as late, or sent to the late output.
	Late atomic.Int64
	// Watermark is the current event time in ms.
	Watermark atomic.Int64
	// TableRows is kept by the operators whose node has CountsRows. Its sum over all subtasks of all such
	// parts of a call is the number of rows of that call. One value alone means nothing, and may be negative.
	TableRows atomic.Int64
	// Slowest is the split that limits the event time of a source. It is nil for
	// other operators, and while the source holds no event time.
	Slowest atomic.Pointer[SlowestSplit]
	// Waiting is nil unless the operator is Postponing.
	Waiting atomic.Pointer[WaitingRecords]
	// OldestCall is the wall clock in ms at the start of the oldest call that can hold up the input of an Asynchronous
	// operator. It is 0 without such a call.
	OldestCall atomic.Int64
	// Search is nil unless the operator is a join. It means nothing once PairsCounter is above zero.
	Search atomic.Pointer[PartnerSearch]
	// Function has the gauges and histograms of the user's function.
	Function FunctionMetrics

	mu       sync.Mutex
	counters map[string]*atomic.Int64
	gauges   map[GaugeID]int64
	// gaugeNames counts the gauges of each name. There are few names, but there may be thousands of splits.
	gaugeNames map[string]int
	taps       map[TapID]*Tap
}

// SlowestSplit is the split of a source subtask with the lowest watermark.
type SlowestSplit struct {
	// ID is empty if the subtask waits for its first or next split.
	ID        string
	Watermark int64
	// AwaitsDiscovery is true if the source's event time is limited by its last discovery.
	AwaitsDiscovery bool
	// AwaitsRedelivery is true while event time waits for a queue to repeat its messages.
	AwaitsRedelivery bool
	// AwaitsInput is true if the subtask has no split, and holds event time until the next one.
	AwaitsInput bool
	// Folder is zero unless the subtask has no split, and its source watches a folder.
	Folder frontier.Folder `json:",omitzero"`
}

// Successor returns the metrics for a task that replaces this one. The counters and histograms
// continue, and the gauges are dropped.
func (m *Metrics) Successor() *Metrics {
	next := &Metrics{}
	next.RecordsIn.Store(m.RecordsIn.Load())
	next.RecordsOut.Store(m.RecordsOut.Load())
	next.Late.Store(m.Late.Load())
	m.Each(func(name string, v int64) { next.Counter(name).Store(v) })
	m.Function.continueIn(&next.Function)
	m.mu.Lock()
	defer m.mu.Unlock()
	next.taps = maps.Clone(m.taps)
	return next
}

// CallAge returns how long the call of OldestCall has run, or 0 without such a call.
func (m *Metrics) CallAge(now time.Time) time.Duration {
	start := m.OldestCall.Load()
	if start == 0 {
		return 0
	}
	return max(now.Sub(time.UnixMilli(start)), 0)
}

// TapID identifies an edge that leaves an operator, by the consumer and the index of its input.
type TapID struct {
	Consumer string
	Port     int
}

// Tap returns the tap of an outgoing edge, which it creates on first use.
func (m *Metrics) Tap(id TapID) *Tap {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.taps == nil {
		m.taps = map[TapID]*Tap{}
	}
	if m.taps[id] == nil {
		m.taps[id] = &Tap{}
	}
	return m.taps[id]
}

// GaugeID identifies a gauge of a split, or of the whole source if Split is "".
type GaugeID struct{ Name, Split string }

// SetGauge sets a value, or removes it if it is connector.UnknownGauge.
func (m *Metrics) SetGauge(id GaugeID, value int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if value == connector.UnknownGauge {
		m.dropGaugeLocked(id)
		return
	}
	if m.gauges == nil {
		m.gauges, m.gaugeNames = map[GaugeID]int64{}, map[string]int{}
	}
	before := len(m.gauges)
	m.gauges[id] = value
	if len(m.gauges) > before {
		m.gaugeNames[id.Name]++
	}
}

func (m *Metrics) dropGaugeLocked(id GaugeID) {
	if _, ok := m.gauges[id]; !ok {
		return
	}
	delete(m.gauges, id)
	m.gaugeNames[id.Name]--
	if m.gaugeNames[id.Name] == 0 {
		delete(m.gaugeNames, id.Name)
	}
}

// DropGauges removes the gauges of a split.
func (m *Metrics) DropGauges(split string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for name := range m.gaugeNames {
		m.dropGaugeLocked(GaugeID{name, split})
	}
}

// Gauge returns a gauge of the whole operator, or 0 if it is not set.
func (m *Metrics) Gauge(name string) int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.gauges[GaugeID{Name: name}]
}

// Gauges returns a copy of the gauges.
func (m *Metrics) Gauges() map[GaugeID]int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.Waiting.Load().addGauges(maps.Clone(m.gauges))
}

// Counter returns the named counter, which it creates on first use.
func (m *Metrics) Counter(name string) *atomic.Int64 {
	name, _ = metricName(name) // Names that are equal once they are escaped must share one series.
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.counters == nil {
		m.counters = map[string]*atomic.Int64{}
	}
	c := m.counters[name]
	if c == nil {
		c = new(atomic.Int64)
		m.counters[name] = c
	}
	return c
}

// CounterValue returns the value of the named counter, or 0 if there is none.
func (m *Metrics) CounterValue(name string) int64 {
	name, _ = metricName(name)
	m.mu.Lock()
	defer m.mu.Unlock()
	if c := m.counters[name]; c != nil {
		return c.Load()
	}
	return 0
}

// Count adds to a named counter of a connector, and calls ReportCounted.
func (m *Metrics) Count(ctx context.Context, name string, n int64) {
	m.Counter(name).Add(n)
	ReportCounted(ctx, name, n)
}

// Each calls fn with each named counter.
func (m *Metrics) Each(fn func(name string, value int64)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for n, c := range m.counters {
		fn(n, c.Load())
	}
}

// Histogram counts durations in buckets whose relative width is at most one eighth. One goroutine
// adds, and any goroutine may read.
type Histogram struct {
	// A block is allocated with its first count, because each subtask has a histogram and uses few of its buckets.
	blocks [histogramBuckets / histogramBlock]atomic.Pointer[[histogramBlock]atomic.Int64]
}

const (
	// histogramBuckets has 8 buckets for each power of two.
	histogramBuckets = 64 * 8
	// histogramBlock is the number of buckets that are allocated together.
	histogramBlock = 32
)

func (h *Histogram) addTo(bucket int, n int64) {
	block := &h.blocks[bucket/histogramBlock]
	if block.Load() == nil {
		block.Store(new([histogramBlock]atomic.Int64))
	}
	block.Load()[bucket%histogramBlock].Add(n)
}

func (h *Histogram) count(bucket int) int64 {
	if block := h.blocks[bucket/histogramBlock].Load(); block != nil {
		return block[bucket%histogramBlock].Load()
	}
	return 0
}

// Add counts a duration in nanoseconds.
func (h *Histogram) Add(nanos int64) {
	// The highest bit selects the power of two, and the three bits below it select the bucket. A smaller number lacks
	// those bits.
	if nanos < 8 {
		nanos = 8
	}
	exp := bits.Len64(uint64(nanos)) - 1
	h.addTo(exp*8+int(nanos>>(exp-3)&7), 1)
}

// AddAll adds the counts of o.
func (h *Histogram) AddAll(o *Histogram) {
	for i := range histogramBuckets {
		h.addTo(i, o.count(i))
	}
}

// Quantile returns the upper bound in nanoseconds of the bucket that holds
// the quantile q, 0 if nothing was counted.
func (h *Histogram) Quantile(q float64) int64 {
	var total int64
	for i := range histogramBuckets {
		total += h.count(i)
	}
	rank := int64(math.Ceil(q * float64(total)))
	for i := range histogramBuckets {
		rank -= h.count(i)
		if rank <= 0 && total > 0 {
			exp, sub := i/8, i%8
			// The bucket begins at (8+sub)/8 times its power of two, and ends an eighth later.
			return int64(sub+9) << exp >> 3
		}
	}
	return 0
}
