package nexmark

import "slices"

const (
	firstPerson, firstAuction, firstCategory = 1000, 1000, 10
	categories                               = 5
	// One in every block people, or auctions, is hot.
	block = 100
	// lead is how many ids beyond the newest id an event may refer to, which simulates reordered
	// events.
	lead = 10
	// minString is the minimum length of a text. Texts are substrings of textSize random bytes.
	minString, textSize = 3, 1 << 20
)

var (
	states     = []string{"AZ", "CA", "ID", "OR", "WA", "WY"}
	cities     = []string{"Phoenix", "Los Angeles", "San Francisco", "Boise", "Portland", "Bend", "Redmond", "Seattle", "Kent", "Cheyenne"}
	firstNames = []string{"Peter", "Paul", "Luke", "John", "Saul", "Vicky", "Kate", "Julie", "Sarah", "Deiter", "Walter"}
	lastNames  = []string{"Shultz", "Abrams", "Spencer", "White", "Bartels", "Walton", "Smith", "Jones", "Noris"}
)

// Generator computes events from their index. It is safe for concurrent use.
type Generator struct {
	c       Config
	total   int64
	delay   float64 // between two events, in µs
	start   int64
	letters string // random letters
	words   string // random letters and spaces
	// spaces has a bit for each space in words. Unlike words, it fits in the CPU cache.
	spaces  [textSize / 8]byte
	origins []origin
	prices  priceTable
}

// New creates a generator. It returns a fatal error if c is invalid.
func New(c Config) (*Generator, error) {
	c.ensureDefaults()
	if err := c.check(); err != nil {
		return nil, err
	}
	g := &Generator{
		c: c, total: int64(c.Persons + c.Auctions + c.Bids), delay: 1e6 / c.EventRate, start: c.Start.UnixMilli(),
	}
	r := random(c.Seed, 0)
	size := textSize + 2*max(c.PersonBytes, c.AuctionBytes, c.BidBytes)
	letters, words := make([]byte, size), make([]byte, textSize)
	for i := range letters {
		letters[i] = byte('a' + r.below(26))
	}
	for i := range words {
		words[i] = byte('a' + r.below(26))
		if r.below(13) == 0 {
			words[i] = ' '
			g.spaces[i/8] |= 1 << (i % 8)
		}
	}
	g.letters, g.words = string(letters), string(words)
	g.origins = newOrigins(&r)
	g.prices.fill()
	return g, nil
}

// number returns the id of the i-th event after shuffling. The id determines the event's content
// and time.
func (g *Generator) number(i int64) int64 {
	n := g.c.OutOfOrder
	if n == 1 {
		return i
	}
	return i/n*n + i%n*shuffle%n
}

// Millis returns the time of the i-th event in milliseconds since the epoch. Indices start at 0.
func (g *Generator) Millis(i int64) int64 { return g.millis(g.number(i)) }

func (g *Generator) millis(id int64) int64 { return g.start + int64(float64(id)*g.delay)/1000 }

// place describes the auction house as of one event.
type place struct {
	id, millis int64
	// lastPerson and lastAuction are the zero-based numbers of the newest person and the newest
	// auction. lastAuction is -1 if no auction has opened.
	lastPerson, lastAuction int64
}

// Event returns the i-th event. Indices start at 0.
func (g *Generator) Event(i int64) Event {
	var e [1]Event
	g.fill(e[:], i, 1)
	return e[0]
}

// chunk is the number of events that fill computes together.
const chunk = 64

// unfinishedBid is a bid without its origin and its price. The first is a likely cache miss and the
// second a long chain of dependent instructions. In a loop of their own, those of several bids overlap.
type unfinishedBid struct {
	event, origin int32
	price         uint64 // a random number
}

// fill sets the events to those from the index i on, step apart.
func (g *Generator) fill(events []Event, i, step int64) {
	var unfinished [chunk]unfinishedBid
	for part := range slices.Chunk(events, chunk) {
		for _, u := range g.begin(part, i, step, unfinished[:0]) {
			b, from := &part[u.event].Bid, &g.origins[u.origin]
			b.Channel = from.channel
			b.URL = from.url
			b.Price = g.prices.price(unit(u.price))
		}
		i += chunk * step
	}
}

// begin is fill without the parts of bids that it appends to unfinished.
func (g *Generator) begin(events []Event, i, step int64, unfinished []unfinishedBid) []unfinishedBid {
	persons, auctions := int64(g.c.Persons), int64(g.c.Auctions)
	for j := range events {
		e, id := &events[j], g.number(i+int64(j)*step)
		r := random(g.c.Seed, uint64(id)+1)
		round := id / g.total
		rem := id - round*g.total
		at := place{
			id: id, millis: g.millis(id),
			lastPerson:  round*persons + min(rem, persons-1),
			lastAuction: round*auctions + max(-1, min(rem-persons, auctions-1)),
		}
		switch {
		case rem < persons:
			*e = Event{Kind: PersonEvent, Person: g.person(at, r)}
		case rem < persons+auctions:
			*e = Event{Kind: AuctionEvent, Auction: g.auction(at, r)}
		default:
			e.Kind, e.Person, e.Auction = BidEvent, nil, nil
			origin, price := g.bid(&e.Bid, at, r)
			unfinished = append(unfinished, unfinishedBid{int32(j), int32(origin), price})
		}
	}
	return unfinished
}

// anyPerson maps a random number to an active person, or a person who is about to register.
func (g *Generator) anyPerson(at place, random uint64) int64 {
	people := at.lastPerson + 1
	active := min(people, int64(g.c.ActivePeople))
	return people - active + scale(random, active+lead)
}

func (g *Generator) anyAuction(at place, random uint64) int64 {
	first := max(at.lastAuction-int64(g.c.InFlight), 0)
	return first + scale(random, at.lastAuction-first+1+lead)
}

func (g *Generator) person(at place, numbers rng) *Person {
	r := &numbers
	p := &Person{
		ID:   firstPerson + at.lastPerson,
		Name: pick(firstNames, r) + " " + pick(lastNames, r), EmailAddress: g.text(7, r) + "@" + g.text(5, r) + ".com",
		CreditCard: creditCard(r),
		City:       pick(cities, r), State: pick(states, r), DateTime: at.millis,
	}
	p.Extra = g.extra(8+len(p.Name)+len(p.EmailAddress)+len(p.CreditCard)+len(p.City)+len(p.State), g.c.PersonBytes, numbers)
	return p
}

func (g *Generator) auction(at place, numbers rng) *Auction {
	r := &numbers
	seller := at.lastPerson / block * block
	if r.below(int64(g.c.HotSellers)) == 0 {
		seller = g.anyPerson(at, r.next())
	}
	now, initial := at.millis, g.prices.price(unit(r.next()))
	// On average an auction lasts until InFlight more auctions have opened.
	horizon := g.millis(at.id+int64(g.c.InFlight)*g.total/int64(g.c.Auctions)) - now
	a := &Auction{
		ID: firstAuction + at.lastAuction, ItemName: g.text(20, r), Description: g.text(100, r),
		InitialBid: initial, Reserve: initial + g.prices.price(unit(r.next())), DateTime: now, Expires: now + 1 + r.below(max(2*horizon, 1)),
		Seller: firstPerson + seller, Category: firstCategory + r.below(categories),
	}
	a.Extra = g.extra(8+len(a.ItemName)+len(a.Description)+5*8, g.c.AuctionBytes, numbers)
	return a
}

// bid makes its random choices without branches, which the processor could not predict. A choice
// that is not hot uses up a second random number.
func (g *Generator) bid(b *Bid, at place, r rng) (origin int64, price uint64) {
	hot := min(scale(r.ahead(1), int64(g.c.HotAuctions)), 1)
	b.Auction = firstAuction + choose(hot, at.lastAuction/block*block, g.anyAuction(at, r.ahead(2)))
	r = r.skip(2 - hot)

	hot = min(scale(r.ahead(1), int64(g.c.HotBidders)), 1)
	b.Bidder = firstPerson + choose(hot, at.lastPerson/block*block+1, g.anyPerson(at, r.ahead(2))) // not the hot seller
	r = r.skip(2 - hot)

	hot = scale(r.ahead(2), 2)
	b.DateTime, b.Extra = at.millis, g.extra(4*8, g.c.BidBytes, r.skip(3))
	return choose(hot, 0, hotOrigins) + scale(r.ahead(3), choose(hot, hotOrigins, otherOrigins)), r.ahead(1)
}

// choose returns ifOne if bit is 1, and ifZero if it is 0.
func choose(bit, ifOne, ifZero int64) int64 { return ifZero + (ifOne-ifZero)&-bit }

// creditCard returns four groups of four digits.
func creditCard(r *rng) string {
	card := []byte("0000 0000 0000 0000")
	for end := 4; end <= len(card); end += 5 {
		for n, i := r.below(10_000), end-1; n > 0; n, i = n/10, i-1 {
			card[i] = byte('0' + n%10)
		}
	}
	return string(card)
}

func pick(of []string, r *rng) string { return of[r.below(int64(len(of)))] }

// text returns random words of at least 3 and fewer than most bytes, before leading and trailing
// spaces are trimmed.
func (g *Generator) text(most int64, r *rng) string {
	n := minString + r.below(most-minString)
	from := r.below(textSize - most)
	end := from + n
	for from < end && g.isSpace(from) {
		from++
	}
	for from < end && g.isSpace(end-1) {
		end--
	}
	return g.words[from:end]
}

func (g *Generator) isSpace(i int64) bool { return g.spaces[i/8]&(1<<(i%8)) != 0 }

// extra returns padding that brings an event of size bytes to average bytes, plus or minus a fifth
// of the difference.
func (g *Generator) extra(size, average int, r rng) string {
	if size > average {
		return ""
	}
	missing := int64(average - size)
	delta := (missing + 2) / 5
	n := missing - delta
	if delta > 0 {
		n += scale(r.ahead(1), 2*delta)
		r = r.skip(1)
	}
	from := scale(r.ahead(1), textSize)
	return g.letters[from : from+n]
}
