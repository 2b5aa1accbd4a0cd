package main

import (
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/connector/nexmark"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// windowCount is the number of bids of an auction or a bidder in a window.
type windowCount struct{ ID, Start, End, Bids int64 }

func countOf(id int64, w window.Span, bids int64) windowCount {
	return windowCount{id, w.Start, w.End, bids}
}

func hashCount(c windowCount) hash { return hash(0).ints(c.ID, c.Start, c.End, c.Bids) }

// hotItems is q5: every 2 seconds, the auctions with the most bids in the last 10 seconds.
func hotItems(in events, out *collector) {
	const slide = 2 * time.Second
	ids := stream.FlatMap(in, func(e nexmark.Event, emit func(int64)) {
		b := &e.Bid
		if e.Kind == nexmark.BidEvent {
			emit(b.Auction)
		}
	})
	counts := stream.Aggregate(stream.KeyBy(ids, identity), "counts", window.Sliding(10*time.Second, slide), agg.Count[int64](), countOf)
	rows := stream.ApplyAll(counts, "hottest", window.Tumbling(slide), func(_ window.Span, all []windowCount, emit func(windowCount)) error {
		var most int64
		for _, c := range all {
			most = max(most, c.Bids)
		}
		for _, c := range all {
			if c.Bids == most {
				emit(c)
			}
		}
		return nil
	})
	appends(rows, out, hashCount)
}

// highestBids is q7: the bids with the highest price of every 10 seconds.
func highestBids(in events, out *collector) {
	highest := stream.AggregateAll(bids(in), "highest", window.Tumbling(10*time.Second), newTopBids(),
		func(_ window.Span, top []nexmark.Bid) []nexmark.Bid { return top })
	rows := stream.FlatMap(highest, func(top []nexmark.Bid, emit func(nexmark.Bid)) {
		for _, b := range top {
			emit(b)
		}
	})
	appends(rows, out, hashBid)
}

type user struct {
	ID   int64
	Name string
}

type newUser struct {
	ID, Start int64
	Name      string
}

// newUsers is q8: the people who register and open an auction in the same 10 seconds.
func newUsers(in events, out *collector) {
	users := stream.Map(persons(in), func(p nexmark.Person) user { return user{p.ID, p.Name} })
	sellers := stream.Map(auctions(in), func(a nexmark.Auction) int64 { return a.Seller })
	both := stream.Connect(stream.KeyBy(users, func(u user) int64 { return u.ID }), stream.KeyBy(sellers, identity))
	rows := stream.CoGroup(both, "new", window.Tumbling(10*time.Second),
		func(id int64, w window.Span, registered []user, opened []int64, emit func(newUser)) error {
			if len(registered) > 0 && len(opened) > 0 {
				emit(newUser{id, w.Start, registered[0].Name})
			}
			return nil
		})
	appends(rows, out, func(u newUser) hash { return hash(0).ints(u.ID, u.Start).texts(u.Name) })
}

// userSessions is q11: the number of bids in each session of a bidder, with a gap of 10 seconds.
func userSessions(in events, out *collector) {
	bidders := stream.FlatMap(in, func(e nexmark.Event, emit func(int64)) {
		b := &e.Bid
		if e.Kind == nexmark.BidEvent {
			emit(b.Bidder)
		}
	})
	rows := stream.Aggregate(stream.KeyBy(bidders, identity), "sessions", window.Session(10*time.Second), agg.Count[int64](), countOf)
	appends(rows, out, hashCount)
}
