package shop

import (
	"math/big"
	"slices"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/table"
)

type Customer struct{ Name string }

type Order struct {
	ID, Customer, Items int64
	Coupons             []string
	// Price is a numeric column. A string keeps all its digits.
	Price string
}

type (
	Customers = table.Table[int64, Customer]
	Orders    = table.Table[int64, Order]
)

func (o Order) customer() int64 { return o.Customer }

type limited struct{ Items, Limit int64 }

func exceeds(_ int64, l limited) bool { return l.Items > l.Limit }

// overLimit rejects pairs: it returns the orders that exceed the limit of their customer.
func overLimit(orders Orders, limits table.Table[int64, int64]) table.Table[int64, limited] {
	return table.Filter(table.JoinOn(orders, limits, "limited",
		func(o Order) (int64, bool) { return o.Customer, true },
		func(o Order, limit int64) limited { return limited{o.Items, limit} }), exceeds)
}

// aboveAverage joins each order with a single value.
func aboveAverage(orders Orders) table.Table[int64, limited] {
	average := table.GroupBy(orders, "average", func(Order) struct{} { return struct{}{} }, agg.Avg(func(o Order) int64 { return o.Items }))
	rounded := table.Map(average, func(_ struct{}, items float64) int64 { return int64(items) })
	return table.Filter(table.JoinOn(orders, rounded, "compared",
		func(Order) (struct{}, bool) { return struct{}{}, true },
		func(o Order, limit int64) limited { return limited{o.Items, limit} }), exceeds)
}

// couponUses groups by a part of the key.
func couponUses(discounts table.Table[table.Pair[int64, string], int64]) table.Table[string, int64] {
	codes := table.Map(discounts, func(key table.Pair[int64, string], _ int64) string { return key.Second })
	return table.GroupBy(codes, "uses", func(code string) string { return code }, agg.Count[string]())
}

// discounts joins each order with each of its coupons.
func discounts(orders Orders, percents table.Table[string, int64]) table.Table[table.Pair[int64, string], int64] {
	used := table.FlatMap(orders, "used", func(_ int64, o Order, emit func(subkey, code string)) {
		for _, code := range o.Coupons {
			emit(code, code)
		}
	})
	return table.JoinOn(used, percents, "discounts",
		func(code string) (string, bool) { return code, true },
		func(_ string, percent int64) int64 { return percent })
}

// withoutOrders is an anti-join: it returns the customers that have no order.
func withoutOrders(customers Customers, orders Orders) Customers {
	type marked struct {
		Customer Customer
		Ordered  bool
	}
	counts := table.GroupBy(orders, "counts", Order.customer, agg.Count[Order]())
	all := table.LeftJoin(customers, counts, "marked", func(c Customer, n *int64) marked { return marked{c, n != nil} })
	idle := table.Filter(all, func(_ int64, m marked) bool { return !m.Ordered })
	return table.Map(idle, func(_ int64, m marked) Customer { return m.Customer })
}

// largest returns the ids of each customer's two largest orders, by customer and rank.
func largest(orders Orders) table.Table[table.Pair[int64, int], int64] {
	top := table.GroupBy(orders, "top", Order.customer, agg.Top(2, func(o Order) int64 { return o.Items }))
	return table.FlatMap(top, "ranks", func(_ int64, best []Order, emit func(rank int, order int64)) {
		for i, o := range best {
			emit(i+1, o.ID)
		}
	})
}

// histogram counts the orders with 0 to 4 items, with 5 to 9 items, and so on.
func histogram(orders Orders) table.Table[int64, int64] {
	return table.GroupBy(orders, "histogram", func(o Order) int64 { return o.Items / 5 * 5 }, agg.Count[Order]())
}

// couponCounts returns the set of the numbers of coupons in each customer's orders.
func couponCounts(orders Orders) table.Table[int64, []int] {
	lists := table.GroupBy(orders, "lists", Order.customer, agg.Collect(func(o Order) int { return len(o.Coupons) }))
	return table.Map(lists, func(_ int64, all []int) []int { return slices.Compact(slices.Sorted(slices.Values(all))) })
}

// firstItems returns the numbers of items in each customer's first two orders.
func firstItems(orders Orders) table.Table[int64, []int64] {
	first := table.GroupBy(orders, "first", Order.customer, agg.Top(2, func(o Order) int64 { return -o.ID }))
	return table.Map(first, func(_ int64, earliest []Order) (items []int64) {
		for _, o := range earliest {
			items = append(items, o.Items)
		}
		return items
	})
}

// firstName returns the minimum of the customers' names.
func firstName(customers Customers) table.Table[struct{}, string] {
	least := agg.ReduceOf(func(c Customer) string { return c.Name }, func(a, b string) string { return min(a, b) })
	return table.GroupBy(customers, "least", func(Customer) struct{} { return struct{}{} }, least)
}

// discounted counts each customer's orders with a coupon. A customer without such an order has the count 0.
func discounted(orders Orders) table.Table[int64, int64] {
	hasCoupon := func(o Order) bool { return len(o.Coupons) > 0 }
	return table.GroupBy(orders, "discounted", Order.customer, agg.Filter(agg.Count[Order](), hasCoupon))
}

// spending returns the exact sum of each customer's prices.
func spending(orders Orders) table.Table[int64, string] {
	price := func(o Order) string { return o.Price }
	return table.GroupBy(orders, "sums", Order.customer, agg.ReduceOf(price, addDecimals))
}

func addDecimals(a, b string) string {
	x, okA := new(big.Rat).SetString(a)
	y, okB := new(big.Rat).SetString(b)
	if !okA || !okB {
		panic("a price is not a finite number")
	}
	digits, _ := x.Add(x, y).FloatPrec()
	return x.FloatString(digits)
}
