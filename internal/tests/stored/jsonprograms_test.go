//go:build long

package stored

import (
	"database/sql"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/savepoint"
)

// Each type in this file has a sql.Null or a map with integer keys, so it is a JSON type. The programs rely on JSON, as
// those of d5441e0d may, and so they need the codec that the changelog names.
type (
	Line struct{ SKU, Quantity int64 }
	Cart struct {
		Lines []*Line
		// BySKU points to the elements of Lines.
		BySKU  map[int64]*Line `json:"-"`
		Coupon sql.Null[string]
	}
)

func (c *Cart) UnmarshalJSON(text []byte) error {
	type plain Cart
	err := json.Unmarshal(text, (*plain)(c))
	c.BySKU = map[int64]*Line{}
	for _, l := range c.Lines {
		c.BySKU[l.SKU] = l
	}
	return err
}

func TestIndexThatUnmarshalJSONRebuilds(t *testing.T) {
	wantLines(t, deployProcess(t, t.TempDir(), updating(func(c *Cart, sku int64) string {
		if c.BySKU == nil {
			c.BySKU = map[int64]*Line{}
		}
		if c.BySKU[sku] == nil {
			c.BySKU[sku] = &Line{SKU: sku}
			c.Lines = append(c.Lines, c.BySKU[sku])
		}
		c.BySKU[sku].Quantity++
		var items int64
		for _, l := range c.Lines {
			items += l.Quantity
		}
		return fmt.Sprint(items, " items")
	}, asJSON[Cart]()), []int64{7, 7, 7, 7}), "1 items", "2 items", "3 items", "4 items")
}

type Account struct {
	ByDay map[int]int64
	// Alerts are those of the current record.
	Alerts []string `json:"-"`
}

func TestHiddenFieldThatBeginsEmpty(t *testing.T) {
	wantLines(t, deployProcess(t, t.TempDir(), updating(func(a *Account, cents int64) string {
		if cents > 500 {
			a.Alerts = append(a.Alerts, fmt.Sprint("large payment of ", cents))
		}
		return strings.Join(a.Alerts, ", ")
	}, asJSON[Account]()), []int64{900, 1, 2}), "large payment of 900", "", "")
}

type (
	Catalog struct{ Prices map[string]int64 }
	Basket  struct {
		Counts map[int]int64
		// Catalog is shared by all baskets.
		Catalog *Catalog `json:"-"`
	}
)

func TestHiddenPointerToASharedValue(t *testing.T) {
	catalog, records := &Catalog{map[string]int64{}}, []int64{}
	for i := range int64(5000) {
		catalog.Prices[fmt.Sprint("sku-", i)] = i
		records = append(records, 1000*i)
	}
	deployProcess(t, t.TempDir(), updating(func(b *Basket, _ int64) string {
		b.Catalog, b.Counts = catalog, map[int]int64{1: 1}
		return ""
	}, asJSON[Basket]()), records, runner.WithOption("state.backend.heap.memory", "128mb"))
}

type (
	QuotaV1 struct {
		Used map[int]int64 `json:"used"`
	}
	Quota struct {
		Used  map[int]int64 `json:"used"`
		Limit int64         `json:"limit,omitempty"`
	}
)

// UnmarshalJSON gives a value without a limit the default. d5441e0d refuses the tag avro:",default=100" in this type.
func (q *Quota) UnmarshalJSON(text []byte) error {
	type plain Quota
	q.Limit = 100
	return json.Unmarshal(text, (*plain)(q))
}

var useQuota = updating(func(q *Quota, n int64) string {
	before := fmt.Sprint(q.Used[1], " of ", q.Limit)
	q.Used = map[int]int64{1: n}
	return before
}, asJSON[Quota]())

func TestNewFieldWithADefaultInUnmarshalJSON(t *testing.T) {
	dir := t.TempDir()
	deployProcess(t, dir, updating(func(q *QuotaV1, n int64) string { q.Used = map[int]int64{1: n}; return "" }, asJSON[QuotaV1]()), []int64{5})
	wantLines(t, deployProcess(t, dir, useQuota, []int64{5, 6}), "5 of 100")
}

func TestStoredValueKeepsItsDefault(t *testing.T) {
	dir := t.TempDir()
	deployProcess(t, dir, useQuota, []int64{5})
	wantLines(t, deployProcess(t, dir, useQuota, []int64{5, 6}), "5 of 100")
}

type (
	DeviceV1 struct {
		Seen     map[int]bool `json:"seen"`
		Firmware int64        `json:"firmware"`
	}
	DeviceV2 struct {
		Seen     map[int]bool `json:"seen"`
		Firmware Firmware     `json:"firmware"`
	}
	Firmware string
)

// UnmarshalJSON also reads the numbers of DeviceV1.
func (f *Firmware) UnmarshalJSON(text []byte) error {
	if _, err := strconv.Atoi(string(text)); err == nil {
		*f = Firmware(text)
		return nil
	}
	return json.Unmarshal(text, (*string)(f))
}

func TestFieldWhoseUnmarshalJSONReadsItsOldType(t *testing.T) {
	dir := t.TempDir()
	deployProcess(t, dir, updating(func(d *DeviceV1, n int64) string { d.Firmware = n; return "" }, asJSON[DeviceV1]()), []int64{5})
	wantLines(t, deployProcess(t, dir, updating(func(d *DeviceV2, _ int64) string { return string(d.Firmware) }, asJSON[DeviceV2]()), []int64{5, 6}), "5")
}

type Customer struct {
	UserID int64            `json:"user_id"`
	ByYear map[int]int64    `json:"by_year"`
	Email  sql.Null[string] `json:"email"`
	Since  time.Time        `json:"since"`
}

// weir inspect --output json prints the same values.
func TestNamesInASnapshot(t *testing.T) {
	dir := t.TempDir()
	deployProcess(t, dir, updating(func(c *Customer, n int64) string {
		*c = Customer{UserID: n, ByYear: map[int]int64{2026: 3}, Since: time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)}
		return ""
	}, asJSON[Customer]()), []int64{5})
	var values []string
	for e, err := range must(savepoint.Open(t.Context(), dir)).Entries(t.Context(), "process", "value") {
		expect.NoError(t, err)
		var members map[string]any
		expect.NoError(t, json.Unmarshal(must(json.Marshal(e.Value)), &members))
		values = append(values, fmt.Sprint(members["user_id"], " ", members["by_year"]))
	}
	wantLines(t, values, "5 map[2026:3]")
}

type Visits struct {
	Times   []time.Time
	Referer sql.Null[string]
}

// The exact form would store the name of the zone with each time.
func TestTimesWithinTheirBudget(t *testing.T) {
	zone, records := must(time.LoadLocation("America/Los_Angeles")), []int64{}
	for i := range int64(30_000) {
		records = append(records, 1000*i)
	}
	deployProcess(t, t.TempDir(), updating(func(v *Visits, _ int64) string {
		for hour := range 24 {
			v.Times = append(v.Times, time.Date(2026, 3, 1, hour, 0, 0, 0, zone))
		}
		return ""
	}, asJSON[Visits]()), records, runner.WithOption("state.backend.heap.memory", "32mb"))
}

type Block struct {
	Previous *Block
	Amounts  map[int]int64
}

func TestChainOf6000Values(t *testing.T) {
	extend := updating(func(b *Block, _ int64) string {
		for range 3000 {
			*b = Block{Previous: new(*b)}
		}
		length := 0
		for at := b.Previous; at != nil; at = at.Previous {
			length++
		}
		return fmt.Sprint(length)
	}, asJSON[Block]())
	dir := t.TempDir()
	deployProcess(t, dir, extend, []int64{1, 2})
	wantLines(t, deployProcess(t, dir, extend, []int64{1, 2, 3}), "9000")
}
