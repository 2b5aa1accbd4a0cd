package operator

import (
	"math"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/health"
)

// Pairs counts the pairs of a join in one subtask. Until the first pair, it also publishes a stage.PartnerSearch.
// The operator changes the exported fields for each record, and the kit publishes them when it flushes.
type Pairs struct {
	// Found counts the pairs, and Alone the records that an outer join has emitted without a partner.
	Found, Alone int64
	// Searched is as in stage.PartnerSearch.
	Searched int64

	metrics *stage.Metrics
	alone   *stage.Tally
	// found is nil until the first pair.
	found  *atomic.Int64
	search stage.PartnerSearch
}

// CountPairs prepares p for a join whose positions are event times or, if inEventTime is false, processing times. It
// wraps the receivers of both inputs, so call it in Open once they are final.
func (k *Keyed) CountPairs(p *Pairs, inEventTime bool) {
	*p = Pairs{Searched: math.MinInt64, metrics: k.Context.Metrics, alone: k.Context.Tally(health.WithoutPartner)}
	k.pairs = p
	for input := range p.search.First {
		first, receive := &p.search.First[input], k.In[input].Receive
		k.In[input].Receive = func(rows *stage.Rows) error {
			if !first.Seen && rows.Len() > 0 {
				*first = k.firstRecord(rows, inEventTime)
			}
			return receive(rows)
		}
	}
}

// CountLookups is CountPairs for a join that looks each record up when it arrives, and lets it wait that long.
func (k *Keyed) CountLookups(p *Pairs, wait time.Duration) {
	k.CountPairs(p, false)
	p.Searched, p.search.Wait = math.MaxInt64, wait
}

func (k *Keyed) firstRecord(rows *stage.Rows, inEventTime bool) stage.FirstRecord {
	first := stage.FirstRecord{Seen: true, Key: stage.NewKeyText(k.Keys().Value(rows.Key(0))), Position: rows.Times[0]}
	if !inEventTime {
		first.Position = k.Context.Now()
	}
	return first
}

func (p *Pairs) publish() {
	p.alone.Add(p.Alone, nil)
	p.Alone = 0
	switch {
	case p.Found > 0:
		if p.found == nil {
			p.found = p.metrics.Counter(stage.PairsCounter)
		}
		p.found.Add(p.Found)
		p.Found = 0
	case p.found == nil:
		p.search.Searched = p.Searched
		if old := p.metrics.Search.Load(); old == nil || *old != p.search {
			p.metrics.Search.Store(new(p.search))
		}
	}
}
