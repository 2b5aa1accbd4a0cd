package erased

import (
	"fmt"
	"reflect"
	"testing"
	"unsafe"

	"github.com/weirstream/weir/internal/base/invariants"
)

type (
	orderID    int64
	customerID int64
	address    struct{ Street, City string }
	order      struct {
		ID       orderID
		Billing  address
		Shipping *address
	}
	list[T any]   struct{ Values []T }
	single[T any] struct{ Value T }
)

func TestInvariantsNameBothTypes(t *testing.T) {
	if !invariants.Enabled {
		t.Skip("the checks need the tag invariants")
	}
	orders, numbers := Of[order](), Of[int64]()
	row, key := orders.New(), numbers.New()
	id := FieldNamed(orders.Reflect, "ID")
	for name, c := range map[string]struct {
		use          func()
		actual, used string
	}{
		"As":                {func() { _ = As[int64](row) }, "erased.order", "int64"},
		"two defined types": {func() { _ = As[customerID](id.In(row)) }, "erased.orderID", "erased.customerID"},
		"equal sizes":       {func() { _ = As[float64](key) }, "int64", "float64"},
		"first field":       {func() { _ = As[orderID](row) }, "erased.order", "erased.orderID"},
		"Set, target":       {func() { orders.Set(key, row) }, "int64", "erased.order"},
		"Set, source":       {func() { orders.Set(row, key) }, "int64", "erased.order"},
		"Clear":             {func() { orders.Clear(key) }, "int64", "erased.order"},
		"Append":            {func() { orders.Append(new(Slice), key) }, "int64", "erased.order"},
		"At":                {func() { _ = As[order](numbers.At(SliceOf([]int64{1}), 0)) }, "int64", "erased.order"},
		"In":                {func() { _ = id.In(key) }, "int64", "erased.order"},
		"Target":            {func() { _ = key.Target(reflect.TypeFor[*order]()) }, "int64", "*erased.order"},
		"Raw":               {func() { _ = key.Raw(orders.Reflect) }, "int64", "erased.order"},
		"Borrow":            {func() { _ = As[order](Borrow(key)) }, "int64", "erased.order"},
		"SliceVariable":     {func() { orders.SliceVariable(new([]int64)) }, "[]int64", "[]erased.order"},
		"Convert, slices":   {func() { _ = Convert[list[string]](new(list[int])) }, "erased.list[int]", "erased.list[string]"},
		"Convert, values":   {func() { _ = Convert[single[Opaque]](new(single[int])) }, "erased.single[int]", reflect.TypeFor[single[Opaque]]().String()},
	} {
		t.Run(name, func(t *testing.T) {
			defer func() {
				want := fmt.Sprintf("erased: a variable of the type %s is used as %s", c.actual, c.used)
				if got := recover(); got != want {
					t.Errorf("got the panic %v, want %s", got, want)
				}
			}()
			c.use()
		})
	}
}

func TestRefIsOnlyAPointerWithoutTheChecks(t *testing.T) {
	if size := unsafe.Sizeof(Ref{}); !invariants.Enabled && size != unsafe.Sizeof(t) {
		t.Errorf("a Ref has %d bytes", size)
	}
}

func TestFieldsAndPaths(t *testing.T) {
	o := &order{ID: -7}
	orders := reflect.TypeFor[order]()
	if got := FieldNamed(orders, "ID").In(RefTo(o)).Integer(reflect.Int64); int64(got) != -7 {
		t.Errorf("the id is %d", int64(got))
	}
	if FieldOf(orders, 1, 1).In(RefTo(o)) != RefTo(&o.Billing.City) {
		t.Error("FieldOf misses a nested field")
	}
	if _, ok := FieldAt(orders, RefTo(o), reflect.TypeFor[string](), RefTo(new(string))); ok {
		t.Error("FieldAt accepts a variable outside the struct")
	}

	city := PathOf(reflect.TypeFor[*order](), 2, 1)
	if !city.In(RefTo(&o)).IsNil() {
		t.Error("a path leads through a nil pointer")
	}
	o.Shipping = new(address)
	if city.In(RefTo(&o)) != RefTo(&o.Shipping.City) {
		t.Error("PathOf misses a field behind two pointers")
	}
}
