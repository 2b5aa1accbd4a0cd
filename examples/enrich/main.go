// Command enrich shows asynchronous I/O. The job adds the customer's name to each order with an HTTP
// request, retries requests that fail, and prints the orders that it cannot enrich separately.
//
//	go run ./examples/enrich run
//
// The program starts its own customer service on the loopback interface; see service.go.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// order is the input. Checkpoints store the orders whose requests are in flight.
type order struct {
	ID       int
	Customer string
}

// enriched is an order with the name of its customer.
type enriched struct {
	Order order
	Name  string
}

func (e enriched) String() string { return fmt.Sprintf("order %d is from %s", e.Order.ID, e.Name) }

// inFlight is the largest number of requests per subtask.
const inFlight = 50

var (
	errUnknown = errors.New("unknown customer")
	failed     = stream.NewTag[stream.AsyncFailure[order]]("failed")
)

// customers is a client of the customer service.
type customers struct {
	url    string
	client *http.Client
}

func newCustomers(url string) customers {
	// By default, a transport keeps only two idle connections per host.
	return customers{url, &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: inFlight}}}
}

// lookup runs for many orders at once. The request ends with ctx.
func (c customers) lookup(ctx context.Context, o order) (enriched, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, c.url+"/customers/"+url.PathEscape(o.Customer), nil)
	if err != nil {
		return enriched{}, err
	}
	resp, err := c.client.Do(req)
	if err != nil {
		return enriched{}, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body) // A connection is reused only after its response has been read.
	switch {
	case err != nil:
		return enriched{}, err
	case resp.StatusCode == http.StatusNotFound:
		return enriched{}, errUnknown
	case resp.StatusCode != http.StatusOK:
		return enriched{}, fmt.Errorf("the customer service answered %s", resp.Status)
	}
	var customer struct{ Name string }
	err = json.Unmarshal(body, &customer)
	return enriched{o, customer.Name}, err
}

// enrich returns the enriched orders, and a line for each order that has failed.
func (c customers) enrich(orders stream.Stream[order]) (stream.Stream[enriched], stream.Stream[string]) {
	out := stream.AsyncMap(orders, "customers", c.lookup,
		stream.AsyncLimit(inFlight),
		stream.AsyncTimeout(5*time.Second),
		stream.AsyncRetry{Attempts: 3, If: func(err error) bool { return !errors.Is(err, errUnknown) }},
		stream.AsyncFailuresTo(failed))
	return out, stream.Map(stream.SideOutput(out, failed), func(f stream.AsyncFailure[order]) string {
		return fmt.Sprintf("order %d: %v (attempts: %d)", f.Record.ID, f.Err, f.Attempts)
	})
}

func main() {
	service := startService()
	defer service.Close()
	runner.Main("enrich", func(job *stream.Job) {
		job.Parallelism(1)
		orders := stream.FromSlice(job, "orders", []order{{1, "c1"}, {2, "c2"}, {3, "c9"}, {4, "c3"}})
		out, failures := newCustomers(service.URL).enrich(orders)
		stream.Print(out, "enriched")
		stream.Print(failures, "failed")
	})
}
