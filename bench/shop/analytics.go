package main

import (
	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/table"
)

type (
	volume  struct{ Rows, Units int64 }
	ordered struct {
		Status string
		Units  int64
	}
	compared struct {
		Store        int64
		AboveAverage bool
	}
)

var statusNames = map[string]string{"open": "status-0", "paid": "status-1", "sent": "status-2", "done": "status-3"}

// whole is the key of a total over a whole table.
const whole = "whole-0"

func volumeOf[V any](units func(V) int64) agg.Aggregator[V, []byte, volume] {
	return agg.Fields(
		agg.Into(func(v *volume) *int64 { return &v.Rows }, agg.Count[V]()),
		agg.Into(func(v *volume) *int64 { return &v.Units }, agg.Sum(units)))
}

// analytics serves five further results. Four share the largest table, and one of those is a sum over all its rows. The
// fifth compares each row of the stock with the total of the stock.
func analytics(s shop, scale int64) []report {
	units := func(i item) int64 { return i.Units }
	withStatus := table.JoinOn(s.items, s.orders, "ordered", func(i item) (int64, bool) { return i.Order, true },
		func(i item, o order) ordered { return ordered{statusNames[o.Status], i.Units} })

	allStock := table.GroupBy(s.stock, "all-stock", func(stock) string { return whole }, volumeOf(func(s stock) int64 { return s.Units }))
	comparisons := table.JoinOn(s.stock, allStock, "compared", func(stock) (string, bool) { return whole, true },
		func(s stock, all volume) compared { return compared{s.Store, s.Units*all.Rows > all.Units} })
	plenty := table.Filter(comparisons, func(_ int64, c compared) bool { return c.AboveAverage })
	return []report{
		serve(s, table.GroupBy(s.items, "by-product", func(i item) string { return name("product", i.Product) }, agg.Sum(units)),
			"product-units", "product", scale*nProducts),
		serve(s, table.GroupBy(s.items, "by-quantity", func(i item) string { return name("units", i.Units) }, agg.Count[item]()), "quantity-items", "units", 6),
		serve(s, table.GroupBy(withStatus, "by-status", func(o ordered) string { return o.Status }, volumeOf(func(o ordered) int64 { return o.Units })),
			"status-volume", "status", 4),
		serve(s, table.GroupBy(s.items, "all-items", func(item) string { return whole }, agg.Sum(units)), "total-units", "whole", 1),
		serve(s, table.GroupBy(plenty, "by-plenty", func(c compared) string { return name("store", c.Store) }, agg.Count[compared]()), "store-plenty", "store", nStores),
	}
}
