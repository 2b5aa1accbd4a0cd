package main

import (
	"github.com/weirstream/weir/connector/nexmark"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

const millisPerDay = 24 * 60 * 60 * 1000

// bandSet has bit 0 for all prices, and bits 1 to 3 for the three price bands.
type bandSet int64

func bandsOf(price int64) bandSet {
	band := bandSet(2)
	if price >= 10_000 {
		band = 4
	}
	if price >= 1_000_000 {
		band = 8
	}
	return 1 | band
}

// bandCounts has a count for each bit of a bandSet.
type bandCounts [4]int64

func (c *bandCounts) add(s bandSet) {
	for i := range c {
		c[i] += int64(s >> i & 1)
	}
}

// dayStatistics holds the counts of a day, or what is to be added to them.
type dayStatistics struct {
	Day                     int64
	Bids, Bidders, Auctions bandCounts
}

func (s dayStatistics) plus(other dayStatistics) dayStatistics {
	for i := range s.Bids {
		s.Bids[i] += other.Bids[i]
		s.Bidders[i] += other.Bidders[i]
		s.Auctions[i] += other.Auctions[i]
	}
	return s
}

// participant is an auction, or a bidder with the id negated, on one day.
type participant struct{ Day, ID int64 }

type participation struct {
	participant participant
	bands       bandSet
}

// dailyStatistics is q15: per day and price band, the exact numbers of bids, bidders and auctions.
// A day is a single key, so parallel steps count the bids and find the new bidders and auctions,
// and the last step only adds up their results.
func dailyStatistics(in events, out *collector) {
	participations := stream.FlatMap(in, func(e nexmark.Event, emit func(participation)) {
		b := &e.Bid
		if e.Kind == nexmark.BidEvent {
			day, bands := b.DateTime/millisPerDay, bandsOf(b.Price)
			emit(participation{participant{day, b.Auction}, bands})
			emit(participation{participant{day, -b.Bidder}, bands})
		}
	})
	bidCounts := stream.ProcessUnkeyed(participations, "bids", func(r *state.Registry) *bidCounter {
		return &bidCounter{stored: state.OperatorListIn[dayStatistics](r, "unsent")}
	})
	newcomers := stream.Process(stream.KeyBy(participations, func(p participation) participant { return p.participant }), "newcomers",
		func(r *state.Registry) *newcomerFinder { return &newcomerFinder{state.ValueIn[bandSet](r, "seen")} })
	changes := stream.KeyBy(stream.Union(bidCounts, newcomers), func(s dayStatistics) int64 { return s.Day })
	rows := stream.Reduce(changes, "statistics", dayStatistics.plus)
	updates(rows, out, func(s dayStatistics) hash { return hash(s.Day) }, func(s dayStatistics) hash {
		return hash(0).ints(s.Day).ints(s.Bids[:]...).ints(s.Bidders[:]...).ints(s.Auctions[:]...)
	})
}

// newcomerFinder counts a participant in the bands in which it has had no bid yet.
type newcomerFinder struct{ seen state.Value[bandSet] }

func (f *newcomerFinder) Process(ctx *stream.Ctx[participant, dayStatistics], p participation) error {
	seen, err := f.seen.Get()
	if err != nil || p.bands&^seen == 0 {
		return err
	}
	change := dayStatistics{Day: p.participant.Day}
	if p.participant.ID < 0 {
		change.Bidders.add(p.bands &^ seen)
	} else {
		change.Auctions.add(p.bands &^ seen)
	}
	ctx.Emit(change)
	return f.seen.Set(seen | p.bands)
}

// bidCounter counts the bids of a subtask, and emits the counts after every 1,000 bids.
type bidCounter struct {
	unsent dayStatistics
	// stored holds unsent in snapshots. restored holds what a restore has brought, until it is emitted.
	stored   state.OperatorList[dayStatistics]
	restored []dayStatistics
}

func (c *bidCounter) Process(ctx *stream.Ctx[stream.NoKey, dayStatistics], p participation) error {
	if p.participant.ID < 0 {
		return nil
	}
	if c.unsent.Day != p.participant.Day || c.unsent.Bids[0] == 1000 {
		c.flush(ctx)
		c.unsent.Day = p.participant.Day
	}
	c.unsent.Bids.add(p.bands)
	return nil
}

func (c *bidCounter) flush(ctx *stream.Ctx[stream.NoKey, dayStatistics]) {
	for _, s := range append(c.restored, c.unsent) {
		if s.Bids[0] > 0 {
			ctx.Emit(s)
		}
	}
	c.restored, c.unsent = nil, dayStatistics{}
}

func (c *bidCounter) EndInput(ctx *stream.Ctx[stream.NoKey, dayStatistics]) error {
	c.flush(ctx)
	return nil
}

func (c *bidCounter) Initialize(*stream.Runtime) error {
	c.restored = c.stored.Get()
	return nil
}

func (c *bidCounter) Snapshot() error {
	c.stored.Update(c.restored)
	c.stored.Add(c.unsent)
	return nil
}
