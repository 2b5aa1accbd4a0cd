package nexmark

import (
	"math/bits"
	"strconv"
)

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
	origins origins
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
		if words[i] = byte('a' + r.below(26)); r.below(13) == 0 {
			words[i] = ' '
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
func (g *Generator) Event(i int64) (e Event) {
	id := g.number(i)
	r := random(g.c.Seed, uint64(id)+1)
	persons, auctions := int64(g.c.Persons), int64(g.c.Auctions)
	round := id / g.total
	rem := id - round*g.total
	at := place{
		id: id, millis: g.millis(id),
		lastPerson:  round*persons + min(rem, persons-1),
		lastAuction: round*auctions + max(-1, min(rem-persons, auctions-1)),
	}
	switch {
	case rem < persons:
		e.Kind, e.Person = PersonEvent, g.person(at, &r)
	case rem < persons+auctions:
		e.Kind, e.Auction = AuctionEvent, g.auction(at, &r)
	default:
		e.Kind = BidEvent
		g.bid(&e.Bid, at, &r)
	}
	return e
}

// anyPerson picks an active person, or a person who is about to register.
func (g *Generator) anyPerson(at place, r *rng) int64 {
	people := at.lastPerson + 1
	active := min(people, int64(g.c.ActivePeople))
	return people - active + r.below(active+lead)
}

func (g *Generator) anyAuction(at place, r *rng) int64 {
	first := max(at.lastAuction-int64(g.c.InFlight), 0)
	return first + r.below(at.lastAuction-first+1+lead)
}

func (g *Generator) person(at place, r *rng) *Person {
	p := &Person{
		ID:   firstPerson + at.lastPerson,
		Name: pick(firstNames, r) + " " + pick(lastNames, r), EmailAddress: g.text(7, r) + "@" + g.text(5, r) + ".com",
		CreditCard: creditCard(r),
		City:       pick(cities, r), State: pick(states, r), DateTime: at.millis,
	}
	p.Extra = g.extra(8+len(p.Name)+len(p.EmailAddress)+len(p.CreditCard)+len(p.City)+len(p.State), g.c.PersonBytes, r)
	return p
}

func (g *Generator) auction(at place, r *rng) *Auction {
	seller := at.lastPerson / block * block
	if r.below(int64(g.c.HotSellers)) == 0 {
		seller = g.anyPerson(at, r)
	}
	now, initial := at.millis, g.prices.price(r.float())
	// On average an auction lasts until InFlight more auctions have opened.
	horizon := g.millis(at.id+int64(g.c.InFlight)*g.total/int64(g.c.Auctions)) - now
	a := &Auction{
		ID: firstAuction + at.lastAuction, ItemName: g.text(20, r), Description: g.text(100, r),
		InitialBid: initial, Reserve: initial + g.prices.price(r.float()), DateTime: now, Expires: now + 1 + r.below(max(2*horizon, 1)),
		Seller: firstPerson + seller, Category: firstCategory + r.below(categories),
	}
	a.Extra = g.extra(8+len(a.ItemName)+len(a.Description)+5*8, g.c.AuctionBytes, r)
	return a
}

func (g *Generator) bid(b *Bid, at place, r *rng) {
	auction := at.lastAuction / block * block
	if r.below(int64(g.c.HotAuctions)) == 0 {
		auction = g.anyAuction(at, r)
	}
	bidder := at.lastPerson/block*block + 1 // not the hot seller
	if r.below(int64(g.c.HotBidders)) == 0 {
		bidder = g.anyPerson(at, r)
	}
	b.Auction, b.Bidder, b.Price, b.DateTime = firstAuction+auction, firstPerson+bidder, g.prices.price(r.float()), at.millis
	b.Channel, b.URL = g.origins.pick(r)
	b.Extra = g.extra(4*8, g.c.BidBytes, r)
}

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
	s := g.words[from : from+n]
	for s != "" && s[0] == ' ' {
		s = s[1:]
	}
	for s != "" && s[len(s)-1] == ' ' {
		s = s[:len(s)-1]
	}
	return s
}

// extra returns padding that brings an event of size bytes to average bytes, plus or minus a fifth
// of the difference.
func (g *Generator) extra(size, average int, r *rng) string {
	if size > average {
		return ""
	}
	missing := int64(average - size)
	delta := (missing + 2) / 5
	n := missing - delta
	if delta > 0 {
		n += r.below(2 * delta)
	}
	from := r.below(textSize)
	return g.letters[from : from+n]
}

// origins holds the channels and URLs of bids. Half of all bids come from the four hot channels.
type origins struct{ hot, other []origin }

type origin struct{ channel, url string }

func newOrigins(r *rng) origins {
	url := func() string {
		return "https://www.nexmark.com/" + path(r) + "/" + path(r) + "/" + path(r) + "/item.htm?query=1"
	}
	var p origins
	for _, name := range []string{"Google", "Facebook", "Baidu", "Apple"} {
		p.hot = append(p.hot, origin{name, url()})
	}
	for i := range 10_000 {
		u := url()
		if r.below(10) > 0 {
			reversed := int32(bits.Reverse32(uint32(i)))
			u += "&channel_id=" + strconv.Itoa(int(max(reversed, -reversed)))
		}
		p.other = append(p.other, origin{"channel-" + strconv.Itoa(i), u})
	}
	return p
}

func (p *origins) pick(r *rng) (channel, url string) {
	from := p.other
	if r.below(2) > 0 {
		from = p.hot
	}
	at := from[r.below(int64(len(from)))]
	return at.channel, at.url
}

// path returns a random segment of a URL path.
func path(r *rng) string {
	part := make([]byte, minString+r.below(5-minString))
	for i := range part {
		if part[i] = byte('a' + r.below(26)); r.below(13) == 0 {
			part[i] = '_'
		}
	}
	return string(part)
}
