// Package nexmark generates the events of the Nexmark benchmark, which models an auction house:
// people register, auctions open and bids arrive.
//
// Kinds, ids, references, prices, sizes and times are distributed as in the reference generator at
// github.com/nexmark/nexmark (derived from Apache Beam's) with its default configuration. There are
// two deliberate differences:
//
//   - Every event depends only on the seed and its number. A source can therefore resume from any
//     event, and every run sees the same events at any parallelism. The reference generator draws
//     new values in each run.
//   - Bidders have valid person ids. The reference generator adds the first person id to them
//     twice.
package nexmark

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
)

// Kind is the type of an event.
type Kind uint8

// The kinds of events.
const (
	PersonEvent Kind = iota
	AuctionEvent
	BidEvent
)

// Event is a person, an auction or a bid. Person and Auction are nil unless Kind selects them.
type Event struct {
	Kind    Kind     `json:"kind"`
	Person  *Person  `json:"person,omitempty"`
	Auction *Auction `json:"auction,omitempty"`
	Bid     Bid      `json:"bid,omitzero"`
}

// Millis returns the event's time in milliseconds since the epoch.
func (e Event) Millis() int64 {
	switch e.Kind {
	case PersonEvent:
		return e.Person.DateTime
	case AuctionEvent:
		return e.Auction.DateTime
	}
	return e.Bid.DateTime
}

// Person is a newly registered person. DateTime is in milliseconds since the epoch.
type Person struct {
	ID           int64  `json:"id"`
	Name         string `json:"name"`
	EmailAddress string `json:"emailAddress"`
	CreditCard   string `json:"creditCard"`
	City         string `json:"city"`
	State        string `json:"state"`
	DateTime     int64  `json:"dateTime"`
	Extra        string `json:"extra"`
}

// Auction is a newly opened auction, which ends at Expires. DateTime and Expires are in
// milliseconds since the epoch.
type Auction struct {
	ID          int64  `json:"id"`
	ItemName    string `json:"itemName"`
	Description string `json:"description"`
	InitialBid  int64  `json:"initialBid"`
	Reserve     int64  `json:"reserve"`
	DateTime    int64  `json:"dateTime"`
	Expires     int64  `json:"expires"`
	Seller      int64  `json:"seller"`
	Category    int64  `json:"category"`
	Extra       string `json:"extra"`
}

// Bid is a bid in an auction. DateTime is in milliseconds since the epoch.
type Bid struct {
	Auction  int64  `json:"auction"`
	Bidder   int64  `json:"bidder"`
	Price    int64  `json:"price"`
	Channel  string `json:"channel"`
	URL      string `json:"url"`
	DateTime int64  `json:"dateTime"`
	Extra    string `json:"extra"`
}

// Config configures the generator. A zero field selects the default of the reference generator.
type Config struct {
	// Events is the number of events. Zero means unbounded.
	Events int64
	// Seed selects a different sequence of events with the same distribution.
	Seed uint64
	// Start is the time of the first event, 2015-07-15 00:00 UTC by default.
	Start time.Time
	// EventRate is the number of events per second of event time, 10,000 by default. It does not
	// limit how fast events are generated; use datagen.Rate for that.
	EventRate float64
	// Persons, Auctions and Bids are the proportions of the three kinds of events. The defaults are
	// 1, 3 and 46.
	Persons, Auctions, Bids int
	// HotAuctions sets the skew of bids: all but one in HotAuctions bids go to a hot auction. The
	// default is 2. HotSellers and HotBidders do the same for the sellers of auctions and for
	// bidders, and default to 4.
	HotAuctions, HotSellers, HotBidders int
	// InFlight is the number of recent auctions among which the other bids choose, 100 by default.
	// ActivePeople is the number of recent people from which sellers and bidders are chosen, 1000
	// by default.
	InFlight, ActivePeople int
	// PersonBytes, AuctionBytes and BidBytes are the average sizes of events in bytes. The defaults
	// are 200, 500 and 100.
	PersonBytes, AuctionBytes, BidBytes int
	// OutOfOrder is the size of the groups within which events are shuffled. The default, 1, keeps
	// events in order. It must not be a multiple of 953. If it does not divide Events, the last
	// events are a subset of a whole group.
	OutOfOrder int64
}

func (c *Config) ensureDefaults() {
	for _, d := range []struct {
		value *int
		def   int
	}{
		{&c.Persons, 1}, {&c.Auctions, 3}, {&c.Bids, 46}, {&c.HotAuctions, 2}, {&c.HotSellers, 4}, {&c.HotBidders, 4},
		{&c.InFlight, 100}, {&c.ActivePeople, 1000}, {&c.PersonBytes, 200}, {&c.AuctionBytes, 500}, {&c.BidBytes, 100},
	} {
		if *d.value == 0 {
			*d.value = d.def
		}
	}
	if c.Start.IsZero() {
		c.Start = time.Date(2015, 7, 15, 0, 0, 0, 0, time.UTC)
	}
	if c.EventRate == 0 {
		c.EventRate = 10_000
	}
	if c.OutOfOrder == 0 {
		c.OutOfOrder = 1
	}
}

// shuffle is the prime multiplier that permutes the events of a group.
const shuffle = 953

func (c *Config) check() error {
	var errs []error
	for _, v := range []struct {
		name  string
		value int
	}{
		{"Persons", c.Persons}, {"Auctions", c.Auctions}, {"Bids", c.Bids}, {"HotAuctions", c.HotAuctions}, {"HotSellers", c.HotSellers}, {"HotBidders", c.HotBidders},
		{"InFlight", c.InFlight}, {"ActivePeople", c.ActivePeople}, {"PersonBytes", c.PersonBytes}, {"AuctionBytes", c.AuctionBytes}, {"BidBytes", c.BidBytes},
	} {
		if v.value < 0 || v.value > math.MaxInt32/4 {
			errs = append(errs, fmt.Errorf("%s is %d; use a number from 1 to 536870911, or 0 for the default", v.name, v.value))
		}
	}
	if !(c.EventRate >= 1e-3 && c.EventRate <= 1e12) {
		errs = append(errs, fmt.Errorf("EventRate is %v; use a number from 0.001 to 1e12", c.EventRate))
	}
	if c.Events < 0 {
		errs = append(errs, fmt.Errorf("Events is %d; use a positive number, or 0 for an unbounded source", c.Events))
	}
	if c.OutOfOrder < 0 || c.OutOfOrder > math.MaxInt32 || c.OutOfOrder%shuffle == 0 {
		errs = append(errs, fmt.Errorf("OutOfOrder is %d; use a group size from 1 to 2147483647 that is not a multiple of %d", c.OutOfOrder, shuffle))
	}
	if len(errs) > 0 {
		return connector.Fatal(fmt.Errorf("nexmark: %w", errors.Join(errs...)))
	}
	return nil
}

// Events is a source of Nexmark events. It implements [connector.Source].
type Events struct {
	*datagen.Sequence[Event]
	err error
}

// Source returns a source of the events that c describes, with their times as source timestamps.
// Events are distributed round-robin, so all subtasks are at about the same event time. If
// OutOfOrder is 1, the times within a split never decrease; otherwise they are out of order by less
// than the duration of a group. An invalid configuration fails the job.
func Source(c Config, opts ...datagen.Option) *Events {
	g, err := New(c)
	if err != nil {
		return &Events{datagen.FromSlice[Event](nil), err}
	}
	n := c.Events
	if n == 0 {
		n = -1
	}
	opts = append([]datagen.Option{datagen.Interleaved(), datagen.Millis(g.Millis)}, opts...)
	return &Events{datagen.Batches(n, g.fill, opts...), nil}
}

// NewEnumerator creates the enumerator. It returns a fatal error if the configuration is invalid.
func (s *Events) NewEnumerator(ctx connector.EnumeratorContext[datagen.Split], restored *datagen.Enumeration) (connector.Enumerator[datagen.Split, datagen.Enumeration], error) {
	if s.err != nil {
		return nil, s.err
	}
	return s.Sequence.NewEnumerator(ctx, restored)
}
