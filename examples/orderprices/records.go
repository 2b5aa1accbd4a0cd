package main

import "fmt"

var (
	items     = []string{"bread", "cheese", "olives", "wine"}
	customers = []string{"ann", "ben", "eve"}
)

type order struct {
	Number         int
	Customer, Item string
}

func newOrder(i int) order { return order{i + 1, customers[i%len(customers)], items[i%len(items)]} }

func (o order) customer() string { return o.Customer }

// price sets the current price of an item.
type price struct {
	Item  string
	Cents int64
}

func newPrice(i int) price { return price{items[i], int64(i+1) * 100} }

// bill is an order with its price.
type bill struct {
	order
	cents int64
}

func (b bill) String() string {
	return fmt.Sprintf("%s pays %d for order %d, %s", b.Customer, b.cents, b.Number, b.Item)
}
