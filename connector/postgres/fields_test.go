//go:build long

package postgres

import (
	"net/netip"
	"reflect"
	"strings"
	"sync"
	"testing"

	"github.com/weirstream/weir/connector/postgres/internal/column"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestNoFieldIsOmittedSilently(t *testing.T) {
	type tagged struct {
		ID int `db:"base_id"`
	}
	type named struct {
		ID int `json:"other_id"`
	}
	type contact struct {
		Email string `db:"email"`
		Phone string `json:"phone"`
	}
	type node struct {
		*node
		ID int
	}
	for _, c := range []struct {
		record any
		want   string
	}{
		{struct {
			tagged
			ID int
		}{}, "tagged.ID ID"},
		{struct {
			tagged
			named
		}{}, "tagged.ID named.ID"},
		{struct {
			*named
			ID int
		}{}, "named.ID ID"},
		{struct {
			item
			ID int
		}{}, "item.Name ID"},
		{struct {
			item
			ID int `db:"outer_id"`
		}{}, "item.ID item.Name ID"},
		{struct {
			item
			tagged
			ID int `db:"-"`
		}{}, "item.Name tagged.ID"},
		{struct {
			netip.Addr
			ID int
		}{}, "Addr ID"},
		{node{node: nil}, "ID"},
		{struct {
			contact
			Email string
		}{}, "contact.Phone Email"},
		{struct {
			contact
			Email string `db:"-"`
			Phone int
		}{}, "Phone"},
		{&struct {
			sync.Mutex
			ID int
		}{}, "ID"},
		{struct{ review }{}, "review.NullTime review.By"},
		{struct {
			cents
			ID int
		}{}, "error"},
		{struct {
			ID   int
			name string `db:"name"`
		}{}, "error"},
	} {
		got := []string{"error"}
		r, err := column.NewRecordType(reflect.TypeOf(c.record))
		if err == nil {
			got = nil
			for _, f := range r.Fields {
				got = append(got, f.GoName)
			}
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%T: got %q and %v, want %s", c.record, got, err, c.want)
		}
	}
}

func TestRealEmbeddedFields(t *testing.T) {
	type base struct {
		ID int `db:"base_id"`
	}
	type row struct {
		base
		netip.Addr
		ID int
	}
	eachMode(t, func(t *testing.T, m mode) {
		db := newDB(t, "CREATE TABLE t (id int PRIMARY KEY, base_id int, addr inet)")
		expect.NoError(t, mustStartIn[row](m, newJob(t), "t", URL(db.url)).write(row{base{9}, netip.MustParseAddr("192.0.2.1"), 1}))
		db.expect("SELECT t::text FROM t", "(1,9,192.0.2.1)")
	})
}
