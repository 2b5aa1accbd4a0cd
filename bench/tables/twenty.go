package main

import (
	"context"
	"fmt"
	"hash/crc32"
	"os"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/bench/internal/process"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

// This file holds the job of -twenty, which has four joins and twelve groupings of the orders, and a grouping of each
// join's result. As the guide to tables recommends, each of them gets only the fields that it needs.

type (
	order struct {
		// Refs refer to the customer, the product, the store, the carrier, the address and the clerk.
		Refs            [6]int64
		ID, Day, Cents  int64
		Status, Channel string
		Deleted         bool
	}
	// part is an order with one of its references, or with its period.
	part struct{ Ref, Cents int64 }
)

// joins is the number of order.Refs whose tables are joined.
const joins = 4

// ordersPerRow gives the size of the table to which each of order.Refs refers.
var ordersPerRow = [6]int64{10, 50, 2000, 10000, 20, 500}

var (
	statuses = []string{"open", "paid", "sent", "done", "returned"}
	channels = []string{"web", "app", "store", "phone"}
)

func referredRows(orders int64, ref int) int64 { return max(orders/ordersPerRow[ref], 1) }

// orderOf adds fields to an event. The references move with the customer, and the status changes with the amount.
func orderOf(e event, orders int64) order {
	o := order{ID: e.ID, Day: random(e.ID, 5, 365), Cents: e.Cents, Deleted: e.Deleted}
	o.Status, o.Channel = statuses[e.Cents%5], channels[random(e.ID, 6, 4)]
	o.Refs[0] = e.Ref
	for ref := 1; ref < len(o.Refs); ref++ {
		o.Refs[ref] = random(e.ID+e.Ref*orders, int64(ref), referredRows(orders, ref))
	}
	return o
}

// twenty adds the joins and groupings, and keeps a digest of all their results in sum.
func twenty(events stream.Stream[event], size int64, sum *atomic.Uint64) {
	names := regionNames()
	changes := stream.Map(stream.Filter(events, func(e event) bool { return !e.Customer }), func(e event) order { return orderOf(e, size) })
	orders := table.Latest(stream.KeyBy(changes, func(o order) int64 { return o.ID }), "orders", stream.DeleteWhen(func(o order) bool { return o.Deleted }))

	partCents, saleCents := agg.Sum(func(p part) int64 { return p.Cents }), agg.Sum(func(s sale) int64 { return s.Cents })
	byRef := func(id string, t table.Table[int64, part]) {
		addToDigest(table.GroupBy(t, id, func(p part) int64 { return p.Ref }, partCents), id, func(ref int64) uint64 { return uint64(ref) }, sum)
	}
	byName := func(id string, t table.Table[int64, sale]) {
		addToDigest(table.GroupBy(t, id, func(s sale) string { return s.Region }, saleCents), id, hashText, sum)
	}
	for ref, id := range []string{"customer", "product", "store", "carrier", "address", "clerk"} {
		parts := table.Map(orders, func(_ int64, o order) part { return part{o.Refs[ref], o.Cents} })
		byRef("by-"+id, parts)
		if ref >= joins {
			continue
		}
		rows := stream.Filter(events, func(e event) bool { return e.Customer && e.ID < referredRows(size, ref) })
		named := stream.Map(rows, func(e event) customer { return customer{e.ID, names[e.Ref]} })
		referred := table.Latest(stream.KeyBy(named, func(c customer) int64 { return c.ID }), id)
		byName("region-of-"+id, table.JoinOn(parts, referred, "with-"+id, func(p part) (int64, bool) { return p.Ref, true },
			func(p part, c customer) sale { return sale{c.Region, p.Cents} }))
	}
	for _, days := range []int64{1, 7, 30, 90} {
		byRef(fmt.Sprint("by-days-", days), table.Map(orders, func(_ int64, o order) part { return part{o.Day / days, o.Cents} }))
	}
	byName("by-status", table.Map(orders, func(_ int64, o order) sale { return sale{o.Status, o.Cents} }))
	byName("by-channel", table.Map(orders, func(_ int64, o order) sale { return sale{o.Channel, o.Cents} }))
}

func hashText(s string) uint64 { return uint64(crc32.ChecksumIEEE([]byte(s))) }

// addToDigest keeps the sum of the hashes of a table's rows in sum.
func addToDigest[K comparable](t table.Table[K, int64], id string, hash func(K) uint64, sum *atomic.Uint64) {
	salt := hashText(id)
	record := func(c table.Change[K, int64]) bool {
		h := mix(salt + hash(c.Key))
		if c.Old != nil {
			sum.Add(-mix(h + uint64(*c.Old)))
		}
		if c.New != nil {
			sum.Add(mix(h + uint64(*c.New)))
		}
		return true
	}
	stream.To(stream.Map(table.Changes(t, id+"-changes"), record), id+"-out", connector.Discard[bool]())
}

// runTwenty prints one line. state is the highest value of the metric weir_state_memory_bytes, which includes the entries that are
// saved for a checkpoint.
func runTwenty(w workload, dir string) error {
	var sum atomic.Uint64
	metrics := prometheus.NewRegistry()
	n, done := w.orders+w.orders/10+w.changes, make(chan error)
	go func() {
		done <- runner.Run(context.Background(), "twenty", func(j *stream.Job) {
			j.Parallelism(2)
			j.StateBackend(w.backend)
			j.Checkpoints(checkpoint.Options{Dir: dir, Interval: 5 * time.Second})
			twenty(stream.From(j, "source", datagen.Source(n, func(i int64) event { return generate(i, w.orders, n/2) })), w.orders, &sum)
		}, runner.WithRegisterer(metrics), runner.WithEnvironment(os.Environ())) // release.sh configures another commit in this way.
	}()
	state, err := peakState(metrics, done)
	if err != nil {
		return err
	}
	fmt.Printf("twenty finished sum=%d cpu=%dns rss=%dMB written=%dMB state=%dMB\n", sum.Load()>>12,
		process.CPUTime().Nanoseconds()/n, process.PeakMemory()>>20, process.Written()>>20, state>>20)
	return nil
}

// peakState samples the memory of a job's state until the job's result arrives.
func peakState(metrics prometheus.Gatherer, done <-chan error) (peak int64, _ error) {
	for {
		select {
		case err := <-done:
			return peak, err
		case <-time.After(time.Second):
		}
		families, _ := metrics.Gather() // It returns the other metrics in spite of an error.
		for _, f := range families {
			if f.GetName() == "weir_state_memory_bytes" {
				peak = max(peak, int64(f.GetMetric()[0].GetGauge().GetValue()))
			}
		}
	}
}
