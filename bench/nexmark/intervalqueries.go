package main

import (
	"cmp"
	"time"

	"github.com/weirstream/weir/connector/nexmark"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// longestAuction bounds the time from the start of a generated auction to its end.
const longestAuction = 340 * time.Millisecond

type term struct{ Auction, Category, Expires int64 }

type offer struct{ Auction, Price, DateTime int64 }

type categoryOffer struct {
	Auction, Category, Price int64
	InTime                   bool
}

// categoryTotal is the sum of the highest prices of some auctions, or a change of that sum.
type categoryTotal struct{ Category, Sum, Auctions int64 }

type categoryPrice struct{ Category, Average int64 }

// categoryAverage is q4: per category, the average of the highest prices of its auctions.
func categoryAverage(in events, out *collector) {
	terms := stream.Map(auctions(in), func(a nexmark.Auction) term { return term{a.ID, a.Category, a.Expires} })
	offers := stream.FlatMap(in, func(e nexmark.Event, emit func(offer)) {
		b := &e.Bid
		if e.Kind == nexmark.BidEvent {
			emit(offer{b.Auction, b.Price, b.DateTime})
		}
	})
	both := stream.Connect(
		stream.KeyBy(terms, func(t term) int64 { return t.Auction }),
		stream.KeyBy(offers, func(o offer) int64 { return o.Auction }))
	joined := stream.IntervalJoin(both, "join", 0, longestAuction, func(t term, o offer) categoryOffer {
		return categoryOffer{t.Auction, t.Category, o.Price, o.DateTime <= t.Expires}
	})
	valid := stream.Filter(joined, func(o categoryOffer) bool { return o.InTime })
	changes := stream.Process(stream.KeyBy(valid, func(o categoryOffer) int64 { return o.Auction }), "highest",
		func(r *state.Registry) *highestPrice { return &highestPrice{state.ValueIn[int64](r, "price")} })
	totals := stream.Reduce(stream.KeyBy(changes, func(t categoryTotal) int64 { return t.Category }), "totals",
		func(a, b categoryTotal) categoryTotal {
			return categoryTotal{a.Category, a.Sum + b.Sum, a.Auctions + b.Auctions}
		})
	rows := stream.Map(totals, func(t categoryTotal) categoryPrice { return categoryPrice{t.Category, t.Sum / t.Auctions} })
	updates(rows, out,
		func(p categoryPrice) hash { return hash(p.Category) },
		func(p categoryPrice) hash { return hash(0).ints(p.Category, p.Average) })
}

// highestPrice emits the change of its category's total when an auction has a new highest price.
type highestPrice struct{ price state.Value[int64] }

func (h *highestPrice) Process(ctx *stream.Ctx[int64, categoryTotal], o categoryOffer) error {
	old, seen, err := h.price.Lookup()
	if err != nil || o.Price <= old {
		return err
	}
	change := categoryTotal{Category: o.Category, Sum: o.Price - old}
	if !seen {
		change.Auctions = 1
	}
	ctx.Emit(change)
	return h.price.Set(o.Price)
}

// winningBids is q9: each auction with its highest bid so far, and the earliest one among equals.
func winningBids(in events, out *collector) {
	both := stream.Connect(stream.KeyBy(auctions(in), auctionID), stream.KeyBy(bids(in), auctionOf))
	joined := stream.IntervalJoin(both, "join", 0, longestAuction, pairUp)
	valid := stream.Filter(joined, func(p auctionBid) bool { return p.Bid.DateTime <= p.Auction.Expires })
	rows := stream.Process(stream.KeyBy(valid, func(p auctionBid) int64 { return p.Auction.ID }), "winner",
		func(r *state.Registry) *winner { return &winner{state.ValueIn[rank](r, "rank")} })
	updates(rows, out, func(p auctionBid) hash { return hash(p.Auction.ID) }, hashAuctionBid)
}

type rank struct{ Price, DateTime, Bidder int64 }

// winner passes on the bids that beat all earlier arrivals of their auction.
type winner struct{ best state.Value[rank] }

func (w *winner) Process(ctx *stream.Ctx[int64, auctionBid], p auctionBid) error {
	best, err := w.best.Get()
	r := rank{p.Bid.Price, p.Bid.DateTime, p.Bid.Bidder}
	if err != nil || cmp.Or(cmp.Compare(r.Price, best.Price), cmp.Compare(best.DateTime, r.DateTime), cmp.Compare(best.Bidder, r.Bidder)) <= 0 {
		return err
	}
	ctx.Emit(p)
	return w.best.Set(r)
}
