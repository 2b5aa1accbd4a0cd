package main

import (
	"errors"

	"github.com/weirstream/weir/connector/nexmark"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

const millisPerDay = 24 * 60 * 60 * 1000

type dayBid struct{ Day, Auction, Bidder, Price int64 }

// bands holds a count for all prices, and then one for each of three price bands.
type bands [4]int64

type dayStatistics struct {
	Day                     int64
	Bids, Bidders, Auctions bands
}

// dailyStatistics is q15: per day and price band, the exact numbers of bids, bidders and auctions.
func dailyStatistics(in events, out *collector) {
	days := stream.Map(bids(in), func(b nexmark.Bid) dayBid { return dayBid{b.DateTime / millisPerDay, b.Auction, b.Bidder, b.Price} })
	rows := stream.Process(stream.KeyBy(days, func(b dayBid) int64 { return b.Day }), "statistics", newDayCounter)
	updates(rows, out, func(s dayStatistics) hash { return hash(s.Day) }, func(s dayStatistics) hash {
		return hash(0).ints(s.Day).ints(s.Bids[:]...).ints(s.Bidders[:]...).ints(s.Auctions[:]...)
	})
}

type dayCounter struct {
	statistics state.Value[dayStatistics]
	// bidders and auctions have a bit for each band in which an id has been counted.
	bidders, auctions state.Map[int64, uint8]
}

func newDayCounter(r *state.Registry) *dayCounter {
	return &dayCounter{
		state.ValueIn[dayStatistics](r, "statistics"),
		state.MapIn[int64, uint8](r, "bidders"), state.MapIn[int64, uint8](r, "auctions"),
	}
}

func (c *dayCounter) Process(ctx *stream.Ctx[int64, dayStatistics], b dayBid) error {
	s, err := c.statistics.Get()
	if err != nil {
		return err
	}
	band := 3
	if b.Price < 10_000 {
		band = 1
	} else if b.Price < 1_000_000 {
		band = 2
	}
	s.Day = b.Day
	s.Bids[0]++
	s.Bids[band]++
	if err := errors.Join(countOnce(&c.bidders, b.Bidder, band, &s.Bidders), countOnce(&c.auctions, b.Auction, band, &s.Auctions)); err != nil {
		return err
	}
	ctx.Emit(s)
	return c.statistics.Set(s)
}

// countOnce counts an id in the total and in a band, unless it has been counted there.
func countOnce(counted *state.Map[int64, uint8], id int64, band int, counts *bands) error {
	bits, seen, err := counted.Get(id)
	if err != nil || bits&(1<<band) != 0 {
		return err
	}
	if !seen {
		counts[0]++
	}
	counts[band]++
	return counted.Put(id, bits|1<<band)
}
