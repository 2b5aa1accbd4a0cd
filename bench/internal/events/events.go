// Package events generates the records of a web shop's click stream, which have an ordinary size and shape: about 470 bytes
// of JSON with a time, a nested object, a map, a list, escapes and text that is not ASCII.
package events

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"time"
)

// Event is the view of a page or a change to a cart.
type Event struct {
	ID     string            `json:"id"`
	Time   time.Time         `json:"time"`
	User   string            `json:"user"`
	Type   string            `json:"type"`
	Page   Page              `json:"page"`
	Agent  string            `json:"agent"`
	Tags   map[string]string `json:"tags"`
	Items  []Item            `json:"items"`
	Millis int64             `json:"millis"`
}

// Page is where an event happened.
type Page struct {
	Path     string `json:"path"`
	Title    string `json:"title"`
	Referrer string `json:"referrer"`
}

// Item is one line of a cart.
type Item struct {
	SKU      string  `json:"sku"`
	Quantity int64   `json:"quantity"`
	Price    float64 `json:"price"`
}

// Generate yields the same n events on every run, 2,000 per second of event time and up to a second out of order.
// One in a hundred repeats the one before it.
func Generate(n int) iter.Seq[Event] {
	return func(yield func(Event) bool) {
		r := rand.New(rand.NewPCG(1, 2))
		pages := rand.NewZipf(r, 1.1, 4, 20000)
		var e Event
		for i := range n {
			if i%100 != 99 {
				e = draw(r, pages, i)
			}
			if !yield(e) {
				return
			}
		}
	}
}

// draw returns the event at position i. The order of the calls to r decides the data.
func draw(r *rand.Rand, pages *rand.Zipf, i int) Event {
	user := i/40 + r.IntN(5000) // A user is active for about 100 s.
	e := Event{
		ID:     fmt.Sprintf("%08x-%04x-%04x-%04x-%012x", r.Uint32(), r.IntN(1<<16), r.IntN(1<<16), r.IntN(1<<16), r.Int64N(1<<48)),
		Time:   time.UnixMilli(1_790_000_000_000 + int64(i/2-r.IntN(1000))).UTC(),
		User:   fmt.Sprint("user-", user),
		Type:   "view",
		Millis: r.Int64N(2000),
		Page: Page{
			Path:     fmt.Sprint("/products/", pages.Uint64()),
			Title:    fmt.Sprintf("Café table, %d\" wide", 20+r.IntN(40)),
			Referrer: fmt.Sprintf("https://search.example/find?q=%x&page=%d", r.Uint32(), r.IntN(9)),
		},
		Agent: fmt.Sprintf("Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/%d.0.%d.0 Safari/537.36",
			120+user%30, user%97),
		Tags:  map[string]string{"campaign": fmt.Sprint("winter-", user%50), "variant": string(rune('a' + user%3)), "locale": "en-GB"},
		Items: []Item{},
	}
	for range max(0, r.IntN(8)-4) {
		e.Type = "cart"
		e.Items = append(e.Items, Item{SKU: fmt.Sprint("sku-", r.IntN(1e5)), Quantity: 1 + r.Int64N(3), Price: float64(r.IntN(1e4)) / 100})
	}
	return e
}
