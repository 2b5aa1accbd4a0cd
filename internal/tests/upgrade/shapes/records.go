//go:build long

package shapes

import (
	"database/sql"
	"fmt"
	"time"
)

// Record is the constraint of the record types.
type Record interface {
	// Number returns the argument of the record's constructor.
	Number() int64
	// Kept describes the values that every release returns from state unchanged.
	Kept() string
	// Fragile describes the other values.
	Fragile() string
}

// Card has MarshalText, but no UnmarshalText.
type Card string

// MarshalText hides the value.
func (Card) MarshalText() ([]byte, error) { return []byte("****"), nil }

// Plain is a record that d5441e0d stores as Avro, and in tables in the row form.
type Plain struct {
	N      int64  `json:"n"`
	Tenant string `json:"-"`
	Card   Card
	At     time.Time
	Tags   []string
	Counts map[string]int64
	Data   []byte
}

// NewPlain returns the record number n.
func NewPlain(n int64) Plain {
	return Plain{
		N: n, Tenant: "north", Card: "card", At: instant(n),
		Tags:   pick(n, nil, []string{}, []string{"a", ""}),
		Counts: pick(n, nil, map[string]int64{}, map[string]int64{"a": n}),
		Data:   pick(n, nil, []byte{}, []byte{0x9f, 0}),
	}
}

// Number implements Record.
func (r Plain) Number() int64 { return r.N }

// Kept implements Record.
func (r Plain) Kept() string {
	return fmt.Sprintf("%q %s %q %v %v", r.Tenant, r.At.Format(time.RFC3339Nano), r.Tags, r.Counts, r.Data)
}

// Fragile implements Record.
func (r Plain) Fragile() string {
	return fmt.Sprintf("%q nil:%t,%t,%t", r.Card, r.Tags == nil, r.Counts == nil, r.Data == nil)
}

// Nested is a record that d5441e0d stores as JSON, and in tables in the row form.
type Nested struct {
	N        int64 `json:"number,string"`
	Shipping struct {
		City string `json:"town"`
	}
	Seen     map[string]struct{}
	Stock    map[int32]int64 `json:"stock,omitempty"`
	Discount sql.Null[int64]
	Card     Card
	At       time.Time `json:"created_at"`
	Tags     []string
}

// NewNested returns the record number n.
func NewNested(n int64) Nested {
	r := Nested{
		N: n, Card: "card", At: instant(n),
		Seen:     pick(n, nil, map[string]struct{}{}, map[string]struct{}{"a": {}, "b": {}}),
		Stock:    pick(n, nil, map[int32]int64{}, map[int32]int64{-7: n, 10: 1<<53 + 1}),
		Discount: pick(n, sql.Null[int64]{}, sql.Null[int64]{Valid: true}, sql.Null[int64]{V: n, Valid: true}),
		Tags:     pick(n, nil, []string{}, []string{"a", ""}),
	}
	r.Shipping.City = "Köln"
	return r
}

// Number implements Record.
func (r Nested) Number() int64 { return r.N }

// Kept implements Record.
func (r Nested) Kept() string {
	return fmt.Sprintf("%v %v %v %v %s %q nil:%t,%t",
		r.Shipping, r.Seen, r.Stock, r.Discount, r.At.Format(time.RFC3339Nano), r.Tags, r.Seen == nil, r.Tags == nil)
}

// Fragile implements Record.
func (r Nested) Fragile() string { return fmt.Sprintf("%q nil:%t", r.Card, r.Stock == nil) }

// Hidden is a record that d5441e0d stores as JSON in all state, without its Tenant.
type Hidden struct {
	Nested
	Tenant string `json:"-"`
}

// NewHidden returns the record number n.
func NewHidden(n int64) Hidden { return Hidden{NewNested(n), "north"} }

// Fragile implements Record.
func (r Hidden) Fragile() string { return fmt.Sprintf("%s %q", r.Nested.Fragile(), r.Tenant) }

// Dynamic is a record with interface values, which d5441e0d stores as JSON in all state. The set makes it
// JSON, which stores the interface values in spite of the tags without which the type would be refused.
type Dynamic struct {
	N      int64 `json:"number"`
	Seen   map[string]struct{}
	Value  any            `avro:"-"`
	Attrs  map[string]any `avro:"-"`
	Tenant string         `json:"-"`
}

// NewDynamic returns the record number n.
func NewDynamic(n int64) Dynamic {
	return Dynamic{
		N: n, Tenant: "north",
		Value: pick[any](n, nil, "text", []any{1.5, true, nil}),
		Attrs: pick(n, nil, map[string]any{}, map[string]any{"a": float64(n)}),
	}
}

// Number implements Record.
func (r Dynamic) Number() int64 { return r.N }

// Kept implements Record.
func (r Dynamic) Kept() string {
	return fmt.Sprintf("%#v %v %T nil:%t", r.Value, r.Attrs, r.Attrs["a"], r.Attrs == nil)
}

// Fragile implements Record.
func (r Dynamic) Fragile() string { return fmt.Sprintf("%q", r.Tenant) }

func pick[T any](n int64, choices ...T) T { return choices[n%int64(len(choices))] }

func instant(n int64) time.Time {
	at := time.Unix(1_772_323_200+n, 123_456_789)
	return pick(n, time.Time{}, at.UTC(), at.In(time.FixedZone("", 5*3600+1800)))
}
