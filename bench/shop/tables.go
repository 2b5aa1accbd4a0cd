package main

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

// The numbers of rows that do not depend on the scale.
const (
	nCountries, nCities, nStores, nStaff = 100, 600, 20, 100
	nCategories, nSuppliers, nCarriers   = 30, 100, 10
)

// The numbers of rows at scale 1.
const (
	nAddresses, nCustomers, nProducts, nStock        = 2000, 2000, 1000, 5000
	nOrders, nItems, nPayments, nShipments, nReviews = 10000, 15000, 10000, 3000, 1040
)

// An index identifies a version of a row. Its low rowBits bits count the rows of all tables, in the order of loadShop.
const rowBits = 32

func rowOf(index int64) int64 { return index & (1<<rowBits - 1) }

func firstOrder(scale int64) int64 {
	return nCountries + nCities + nStores + nStaff + nCategories + nSuppliers + scale*(nAddresses+nCustomers+nProducts+nStock)
}

func totalRows(scale int64) int64 {
	return firstOrder(scale) + nCarriers + scale*(nOrders+nItems+nPayments+nShipments+nReviews)
}

// change returns the index that the nth change writes, counted from 0: a new version of an order, an item or a payment.
func change(n, scale int64) int64 {
	return (n+1)<<rowBits + firstOrder(scale) + pick(n, 24, scale*(nOrders+nItems+nPayments))
}

type (
	country struct{ Name string }
	city    struct {
		Country int64
		Name    string
	}
	address struct {
		City             int64
		Street, Postcode string
	}
	customer struct {
		Address     int64
		Name, Email string
		Active      bool
	}
	store struct {
		Address int64
		Name    string
	}
	employee struct {
		Store int64
		Name  string
	}
	category struct{ Title string }
	supplier struct {
		Country int64
		Company string
	}
	product struct {
		Category, Supplier, Cents int64
		Title                     string
		Tags                      []string
	}
	stock struct{ Product, Store, Units int64 }
	order struct {
		Customer, Employee int64
		Placed             time.Time
		Status             string
	}
	item    struct{ Order, Product, Units int64 }
	payment struct {
		Order, Cents int64
		Paid         time.Time
	}
	shipment struct {
		Order, Carrier int64
		Days           int32
	}
	carrier struct{ Brand string }
	review  struct {
		Product int64
		Stars   int16
		Text    string
	}
)

// shop holds the 16 tables of the database.
type shop struct {
	countries  table.Table[int64, country]
	cities     table.Table[int64, city]
	addresses  table.Table[int64, address]
	customers  table.Table[int64, customer]
	stores     table.Table[int64, store]
	staff      table.Table[int64, employee]
	categories table.Table[int64, category]
	suppliers  table.Table[int64, supplier]
	products   table.Table[int64, product]
	stock      table.Table[int64, stock]
	orders     table.Table[int64, order]
	items      table.Table[int64, item]
	payments   table.Table[int64, payment]
	shipments  table.Table[int64, shipment]
	carriers   table.Table[int64, carrier]
	reviews    table.Table[int64, review]

	// output is the directory of the reports, or "" if they are served. copy counts the copies of the reports from 0.
	output string
	copy   int
}

// loader divides the indices of one source among the tables, as the source of a database does with its changes.
type loader struct {
	indices stream.Stream[int64]
	next    int64
}

// load returns a table with the keys 0 to n-1. The seed of the first version of a row is its key.
func load[V any](l *loader, id string, n int64, row func(seed int64) V) table.Table[int64, V] {
	first := l.next
	l.next += n
	own := stream.Filter(l.indices, func(i int64) bool { return rowOf(i) >= first && rowOf(i) < first+n })
	return table.FromEdits(stream.Map(own, func(i int64) table.Edit[int64, V] {
		return table.Edit[int64, V]{Key: rowOf(i) - first, Value: row(i - first)}
	}), id)
}

// pick returns a number below n that depends only on key and salt.
func pick(key, salt, n int64) int64 {
	z := uint64(key*32+salt) * 0x9e3779b97f4a7c15
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	return int64((z ^ z>>31) % uint64(n))
}

func name(prefix string, key int64) string { return fmt.Sprint(prefix, "-", key) }

func moment(key int64) time.Time { return time.Unix(1.7e9+pick(key, 0, 3e7), 0).UTC() }

func loadShop(indices stream.Stream[int64], scale int64) shop {
	l := &loader{indices: indices}
	return shop{
		countries: load(l, "countries", nCountries, func(k int64) country { return country{name("country", k)} }),
		cities:    load(l, "cities", nCities, func(k int64) city { return city{pick(k, 1, nCountries), name("city", k)} }),
		addresses: load(l, "addresses", scale*nAddresses, func(k int64) address {
			return address{pick(k, 2, nCities), name("street", k), name("P", pick(k, 3, 1e5))}
		}),
		customers: load(l, "customers", scale*nCustomers, func(k int64) customer {
			return customer{k, name("customer", k), name("mail", k) + "@example.com", pick(k, 4, 10) > 0}
		}),
		stores:     load(l, "stores", nStores, func(k int64) store { return store{pick(k, 5, scale*nAddresses), name("store", k)} }),
		staff:      load(l, "staff", nStaff, func(k int64) employee { return employee{k % nStores, name("employee", k)} }),
		categories: load(l, "categories", nCategories, func(k int64) category { return category{name("category", k)} }),
		suppliers:  load(l, "suppliers", nSuppliers, func(k int64) supplier { return supplier{pick(k, 6, nCountries), name("supplier", k)} }),
		products: load(l, "products", scale*nProducts, func(k int64) product {
			return product{pick(k, 7, nCategories), pick(k, 8, nSuppliers), 99 + pick(k, 9, 20000), name("product", k), []string{name("tag", k%7), name("tag", k%11)}}
		}),
		stock: load(l, "stock", scale*nStock, func(k int64) stock { return stock{k % (scale * nProducts), pick(k, 10, nStores), pick(k, 11, 50)} }),
		orders: load(l, "orders", scale*nOrders, func(k int64) order {
			return order{pick(k, 12, scale*nCustomers), pick(k, 13, nStaff), moment(k), []string{"open", "paid", "sent", "done"}[pick(k, 14, 4)]}
		}),
		items: load(l, "items", scale*nItems, func(k int64) item {
			return item{k % (scale * nOrders), pick(k, 15, scale*nProducts), 1 + pick(k, 16, 5)}
		}),
		payments: load(l, "payments", scale*nPayments, func(k int64) payment { return payment{pick(k, 17, scale*nOrders), pick(k, 18, 50000), moment(k)} }),
		shipments: load(l, "shipments", scale*nShipments, func(k int64) shipment {
			return shipment{pick(k, 19, scale*nOrders), pick(k, 20, nCarriers), int32(1 + pick(k, 21, 30))}
		}),
		carriers: load(l, "carriers", nCarriers, func(k int64) carrier { return carrier{name("carrier", k)} }),
		reviews: load(l, "reviews", scale*nReviews, func(k int64) review {
			return review{pick(k, 22, scale*nProducts), int16(1 + pick(k, 23, 5)), name("a review of a few words", k)}
		}),
	}
}
