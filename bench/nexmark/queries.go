package main

import (
	"cmp"
	"slices"
	"strings"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/nexmark"
	"github.com/weirstream/weir/stream"
)

// The queries use only the public API. bench/peers/flink/src/main/java/nexmark has the same queries, with
// the same steps except in q15, for Flink.

type events = stream.Stream[nexmark.Event]

type query struct {
	name string
	// events is the default size of the input. It is larger for queries with little state.
	events int64
	build  func(in events, out *collector)
}

func (q query) String() string { return q.name }

// generatorAlone discards the events. No engine can run a query faster.
func generatorAlone() query {
	discard := func(in events, _ *collector) { stream.To(in, "results", connector.Discard[nexmark.Event]()) }
	return query{name: "generator", build: discard}
}

func queries() []query {
	const small, large = 10_000_000, 40_000_000
	return []query{
		{"q0", large, passThrough}, {"q3", large, localItems}, {"q4", small, categoryAverage},
		{"q5", small, hotItems}, {"q7", small, highestBids}, {"q8", large, newUsers},
		{"q9", small, winningBids}, {"q11", small, userSessions}, {"q15", small, dailyStatistics},
		{"q18", small, lastBids}, {"q20", small, expandedBids},
	}
}

func bids(in events) stream.Stream[nexmark.Bid] {
	return stream.FlatMap(in, func(e nexmark.Event, emit func(nexmark.Bid)) {
		if e.Kind == nexmark.BidEvent {
			emit(e.Bid)
		}
	})
}

func auctions(in events) stream.Stream[nexmark.Auction] {
	return stream.FlatMap(in, func(e nexmark.Event, emit func(nexmark.Auction)) {
		if e.Kind == nexmark.AuctionEvent {
			emit(*e.Auction)
		}
	})
}

func persons(in events) stream.Stream[nexmark.Person] {
	return stream.FlatMap(in, func(e nexmark.Event, emit func(nexmark.Person)) {
		if e.Kind == nexmark.PersonEvent {
			emit(*e.Person)
		}
	})
}

func auctionOf(b nexmark.Bid) int64     { return b.Auction }
func auctionID(a nexmark.Auction) int64 { return a.ID }
func identity(id int64) int64           { return id }
func hashBid(b nexmark.Bid) hash        { return hash(0).bid(b) }
func inCategory(a nexmark.Auction) bool { return a.Category == 10 }

type shortBid struct {
	Auction, Bidder, Price, DateTime int64
	Extra                            string
}

// passThrough is q0: five fields of every bid.
func passThrough(in events, out *collector) {
	rows := stream.FlatMap(in, func(e nexmark.Event, emit func(shortBid)) {
		b := &e.Bid
		if e.Kind == nexmark.BidEvent {
			emit(shortBid{b.Auction, b.Bidder, b.Price, b.DateTime, b.Extra})
		}
	})
	appends(rows, out, func(b shortBid) hash {
		return hash(0).ints(b.Auction, b.Bidder, b.Price, b.DateTime).texts(b.Extra)
	})
}

type seller struct {
	ID                int64
	Name, City, State string
}

type item struct{ Auction, Seller int64 }

type localItem struct {
	Name, City, State string
	Auction           int64
}

// localItems is q3: the auctions of one category whose sellers live in one of three states.
func localItems(in events, out *collector) {
	local := stream.Filter(persons(in), func(p nexmark.Person) bool {
		return slices.Contains([]string{"OR", "ID", "CA"}, p.State)
	})
	sellers := stream.Map(local, func(p nexmark.Person) seller { return seller{p.ID, p.Name, p.City, p.State} })
	items := stream.Map(stream.Filter(auctions(in), inCategory), func(a nexmark.Auction) item { return item{a.ID, a.Seller} })
	rows := joinForever(
		stream.KeyBy(sellers, func(s seller) int64 { return s.ID }),
		stream.KeyBy(items, func(i item) int64 { return i.Seller }),
		func(s seller, i item) localItem { return localItem{s.Name, s.City, s.State, i.Auction} })
	appends(rows, out, func(i localItem) hash { return hash(0).texts(i.Name, i.City, i.State).ints(i.Auction) })
}

type bidderAuction struct{ Bidder, Auction int64 }

// lastBids is q18: the last bid of each bidder in each auction. Price and padding decide between
// bids of the same millisecond, so that the result does not depend on the order of arrival.
func lastBids(in events, out *collector) {
	keyed := stream.KeyBy(bids(in), func(b nexmark.Bid) bidderAuction { return bidderAuction{b.Bidder, b.Auction} })
	rows := stream.Reduce(keyed, "last", func(a, b nexmark.Bid) nexmark.Bid {
		order := cmp.Or(cmp.Compare(a.DateTime, b.DateTime), cmp.Compare(a.Price, b.Price))
		if order > 0 || order == 0 && strings.Compare(a.Extra, b.Extra) > 0 {
			return a
		}
		return b
	})
	updates(rows, out, func(b nexmark.Bid) hash { return hash(0).ints(b.Bidder, b.Auction) }, hashBid)
}

type auctionBid struct {
	Auction nexmark.Auction
	Bid     nexmark.Bid
}

func pairUp(a nexmark.Auction, b nexmark.Bid) auctionBid { return auctionBid{a, b} }
func hashAuctionBid(p auctionBid) hash                   { return hash(0).auction(p.Auction).bid(p.Bid) }

// expandedBids is q20: each bid in one category, with its auction.
func expandedBids(in events, out *collector) {
	selected := stream.Filter(auctions(in), inCategory)
	appends(joinForever(stream.KeyBy(selected, auctionID), stream.KeyBy(bids(in), auctionOf), pairUp), out, hashAuctionBid)
}
