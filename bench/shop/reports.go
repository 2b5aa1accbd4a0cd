package main

import (
	"context"
	"fmt"
	"io"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/table"
)

type (
	place     struct{ City, Country string }
	location  struct{ Street, Country string }
	resident  struct{ Name, Country string }
	purchase  struct{ Customer, Country, Month string }
	shopFront struct{ Store, Country string }
	clerk     struct{ Name, Store string }
	handled   struct{ Clerk, Store string }
	receipt   struct {
		Customer, Country, Month string
		Cents                    int64
	}
	takings struct {
		Clerk, Store string
		Cents        int64
	}
	listing struct {
		Title, Category string
		Supplier, Cents int64
	}
	offer struct {
		Title, Category, Supplier string
		Cents                     int64
	}
	line struct {
		Category, Supplier string
		Order, Cents       int64
	}
	holding struct{ Store, Cents int64 }
	worth   struct {
		Store string
		Cents int64
	}
	delivery struct {
		Carrier string
		Days    int32
	}
	rating struct {
		Category string
		Stars    int16
	}
	balance struct{ Due, Paid int64 }
	debt    struct {
		Country string
		Cents   int64
	}

	revenue struct{ Payments, Cents, Largest int64 }
	speed   struct {
		Shipments        int64
		Fastest, Slowest int32
	}
)

// report is a served table.
type report struct {
	sync  func(context.Context) error
	write func(context.Context, io.Writer) error
}

// serve serves a table whose keys are name(prefix, 0) to name(prefix, n-1). If the shop has an output
// directory, it writes the table there instead.
func serve[V any](s shop, t table.Table[string, V], id, prefix string, n int64) report {
	if s.output != "" {
		writeTable(t, s.id(id), s.output)
		return report{}
	}
	view := table.NewView[string, V]()
	table.Serve(t, id, view)
	return report{view.Sync, func(ctx context.Context, w io.Writer) error {
		for key := range n {
			row, found, err := view.Get(ctx, name(prefix, key))
			if err != nil {
				return err
			}
			if found {
				fmt.Fprintln(w, id, key, row)
			}
		}
		return nil
	}}
}

// reports adds 18 joins and 12 groupings, and serves ten results. The last report adds a fee to each debt.
func reports(s shop, scale, fee int64) []report {
	places := table.JoinOn(s.cities, s.countries, s.id("places"), func(c city) (int64, bool) { return c.Country, true },
		func(c city, n country) place { return place{c.Name, n.Name} })
	locations := table.JoinOn(s.addresses, places, s.id("locations"), func(a address) (int64, bool) { return a.City, true },
		func(a address, p place) location { return location{a.Street, p.Country} })
	active := table.Filter(s.customers, func(_ int64, c customer) bool { return c.Active })
	residents := table.JoinOn(active, locations, s.id("residents"), func(c customer) (int64, bool) { return c.Address, true },
		func(c customer, l location) resident { return resident{c.Name, l.Country} })
	purchases := table.JoinOn(s.orders, residents, s.id("purchases"), func(o order) (int64, bool) { return o.Customer, true },
		func(o order, r resident) purchase {
			return purchase{r.Name, r.Country, name("month", int64(o.Placed.UTC().Month()-1))}
		})
	receipts := table.JoinOn(s.payments, purchases, s.id("receipts"), func(p payment) (int64, bool) { return p.Order, true },
		func(p payment, o purchase) receipt { return receipt{o.Customer, o.Country, o.Month, p.Cents} })

	fronts := table.JoinOn(s.stores, locations, s.id("fronts"), func(s store) (int64, bool) { return s.Address, true },
		func(s store, l location) shopFront { return shopFront{s.Name, l.Country} })
	clerks := table.JoinOn(s.staff, fronts, s.id("clerks"), func(e employee) (int64, bool) { return e.Store, true },
		func(e employee, f shopFront) clerk { return clerk{e.Name, f.Store} })
	handlers := table.JoinOn(s.orders, clerks, s.id("handlers"), func(o order) (int64, bool) { return o.Employee, true },
		func(_ order, c clerk) handled { return handled{c.Name, c.Store} })
	tills := table.JoinOn(s.payments, handlers, s.id("tills"), func(p payment) (int64, bool) { return p.Order, true },
		func(p payment, h handled) takings { return takings{h.Clerk, h.Store, p.Cents} })

	listings := table.JoinOn(s.products, s.categories, s.id("listings"), func(p product) (int64, bool) { return p.Category, true },
		func(p product, c category) listing { return listing{p.Title, c.Title, p.Supplier, p.Cents} })
	offers := table.LeftJoinOn(listings, s.suppliers, s.id("offers"), func(l listing) (int64, bool) { return l.Supplier, true },
		func(l listing, s *supplier) offer {
			if s == nil {
				return offer{l.Title, l.Category, "", l.Cents}
			}
			return offer{l.Title, l.Category, s.Company, l.Cents}
		})
	lines := table.JoinOn(s.items, offers, s.id("lines"), func(i item) (int64, bool) { return i.Product, true },
		func(i item, o offer) line { return line{o.Category, o.Supplier, i.Order, i.Units * o.Cents} })
	holdings := table.JoinOn(s.stock, s.products, s.id("holdings"), func(s stock) (int64, bool) { return s.Product, true },
		func(s stock, p product) holding { return holding{s.Store, s.Units * p.Cents} })
	worths := table.JoinOn(holdings, s.stores, s.id("worths"), func(h holding) (int64, bool) { return h.Store, true },
		func(h holding, s store) worth { return worth{s.Name, h.Cents} })
	deliveries := table.JoinOn(s.shipments, s.carriers, s.id("deliveries"), func(s shipment) (int64, bool) { return s.Carrier, true },
		func(s shipment, c carrier) delivery { return delivery{c.Brand, s.Days} })
	ratings := table.JoinOn(s.reviews, listings, s.id("ratings"), func(r review) (int64, bool) { return r.Product, true },
		func(r review, l listing) rating { return rating{l.Category, r.Stars} })

	lineCents := agg.Sum(func(l line) int64 { return l.Cents })
	due := table.GroupBy(lines, s.id("due"), func(l line) int64 { return l.Order }, lineCents)
	paid := table.GroupBy(s.payments, s.id("paid"), func(p payment) int64 { return p.Order }, agg.Sum(func(p payment) int64 { return p.Cents }))
	balances := table.LeftJoin(due, paid, s.id("balances"), func(due int64, paid *int64) balance {
		if paid == nil {
			return balance{Due: due}
		}
		return balance{due, *paid}
	})
	unpaid := table.Filter(balances, func(_ int64, b balance) bool { return b.Paid < b.Due })
	debts := table.Join(unpaid, purchases, s.id("debts"), func(b balance, p purchase) debt { return debt{p.Country, b.Due - b.Paid + fee} })

	cents, days := func(r receipt) int64 { return r.Cents }, func(d delivery) int32 { return d.Days }
	revenues := agg.Fields(
		agg.Into(func(r *revenue) *int64 { return &r.Payments }, agg.Count[receipt]()),
		agg.Into(func(r *revenue) *int64 { return &r.Cents }, agg.Sum(cents)),
		agg.Into(func(r *revenue) *int64 { return &r.Largest }, agg.Max(cents)))
	speeds := agg.Fields(
		agg.Into(func(s *speed) *int64 { return &s.Shipments }, agg.Count[delivery]()),
		agg.Into(func(s *speed) *int32 { return &s.Fastest }, agg.Min(days)),
		agg.Into(func(s *speed) *int32 { return &s.Slowest }, agg.Max(days)))
	return []report{
		serve(s, table.GroupBy(receipts, s.id("by-country"), func(r receipt) string { return r.Country }, revenues), "country-revenue", "country", nCountries),
		serve(s, table.GroupBy(receipts, s.id("by-month"), func(r receipt) string { return r.Month }, agg.Sum(cents)), "month-revenue", "month", 12),
		serve(s, table.GroupBy(receipts, s.id("by-customer"), func(r receipt) string { return r.Customer }, revenues), "customer-revenue", "customer", scale*nCustomers),
		serve(s, table.GroupBy(tills, s.id("by-clerk"), func(t takings) string { return t.Clerk }, agg.Sum(func(t takings) int64 { return t.Cents })),
			"clerk-takings", "employee", nStaff),
		serve(s, table.GroupBy(lines, s.id("by-category"), func(l line) string { return l.Category }, lineCents), "category-sales", "category", nCategories),
		serve(s, table.GroupBy(lines, s.id("by-supplier"), func(l line) string { return l.Supplier }, agg.Count[line]()), "supplier-lines", "supplier", nSuppliers),
		serve(s, table.GroupBy(worths, s.id("by-store"), func(w worth) string { return w.Store }, agg.Sum(func(w worth) int64 { return w.Cents })),
			"store-stock", "store", nStores),
		serve(s, table.GroupBy(deliveries, s.id("by-carrier"), func(d delivery) string { return d.Carrier }, speeds), "carrier-speed", "carrier", nCarriers),
		serve(s, table.GroupBy(ratings, s.id("by-rating"), func(r rating) string { return r.Category }, agg.Avg(func(r rating) int16 { return r.Stars })),
			"category-stars", "category", nCategories),
		serve(s, table.GroupBy(debts, s.id("by-debt"), func(d debt) string { return d.Country }, agg.Sum(func(d debt) int64 { return d.Cents })),
			"country-debt", "country", nCountries),
	}
}
