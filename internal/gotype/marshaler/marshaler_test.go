package marshaler

import (
	"math/big"
	"net/netip"
	"net/url"
	"reflect"
	"strings"
	"testing"
	"time"
)

type (
	inherits struct {
		time.Time
		N int
	}
	inheritsDeep struct{ inherits }
	wraps        struct{ time.Time }
	wrapsDeep    struct {
		wraps
		Cache int `avro:"-"`
	}
	wrapsPointer struct{ *time.Time }
	byValue      struct {
		time.Time
		N int
	}
	byPointer struct {
		time.Time
		N int
	}
	generic[T any] struct {
		time.Time
		V T
	}
	genericInherits[T any] struct {
		time.Time
		V T
	}
	// tiny has methods that the compiler inlines into the wrappers of inheritsTiny.
	tiny         struct{}
	inheritsTiny struct {
		tiny
		N int
	}
	delegates struct {
		tiny
		N int
	}
	writesOnly struct {
		time.Time
		N int
	}
	parsesOnly struct{ time.Time }
	date       struct{ time.Time }
)

func (byValue) MarshalText() ([]byte, error)     { return nil, nil }
func (*byValue) UnmarshalText([]byte) error      { return nil }
func (*byPointer) MarshalText() ([]byte, error)  { return nil, nil }
func (*byPointer) UnmarshalText([]byte) error    { return nil }
func (generic[T]) MarshalText() ([]byte, error)  { return nil, nil }
func (*generic[T]) UnmarshalText([]byte) error   { return nil }
func (tiny) MarshalText() ([]byte, error)        { return nil, nil }
func (*tiny) UnmarshalText([]byte) error         { return nil }
func (d delegates) MarshalText() ([]byte, error) { return d.tiny.MarshalText() }
func (d *delegates) UnmarshalText(b []byte) error {
	return d.tiny.UnmarshalText(b)
}
func (writesOnly) MarshalText() ([]byte, error) { return nil, nil }
func (*parsesOnly) UnmarshalText([]byte) error  { return nil }
func (date) MarshalText() ([]byte, error)       { return nil, nil }
func (*date) UnmarshalText([]byte) error        { return nil }

// The test also guards the assumption about how the compiler marks wrappers.
func TestDeclaredMethodsAreDistinguishedFromPromotedOnes(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		value         any
		text, appends bool
	}{
		{time.Time{}, true, true},
		{big.Int{}, true, true},
		{inherits{}, false, false},
		{inheritsDeep{}, false, false},
		{wraps{}, true, true},
		{wrapsDeep{}, true, true},
		{wrapsPointer{}, false, false},
		{byValue{}, true, false},
		{byPointer{}, true, false},
		{generic[string]{}, true, false},
		{generic[*int]{}, true, false},
		{genericInherits[string]{}, false, false},
		{inheritsTiny{}, false, false},
		{delegates{}, true, false},
		{writesOnly{}, false, false},
		{parsesOnly{}, true, true},
		{date{}, true, false},
		{struct{ byValue }{}, true, false},
		{struct {
			byValue
			M int
		}{}, false, false},
	} {
		typ := reflect.TypeOf(c.value)
		if Text(typ) != c.text || AppendsText(typ) != c.appends {
			t.Errorf("%v: Text %t and AppendsText %t, want %t and %t", typ, Text(typ), AppendsText(typ), c.text, c.appends)
		}
	}
}

func TestLoss(t *testing.T) {
	t.Parallel()
	type (
		Plain  struct{ N int }
		shadow struct {
			Plain
			N int
		}
		ambiguous struct {
			time.Time
			netip.Addr
		}
		link struct {
			url.URL
			N int
		}
		named struct {
			time.Time `avro:"at" json:"at"`
			N         int
		}
		Chain struct {
			*Chain
			N int
		}
	)
	for _, c := range []struct {
		value      any
		avro, json string
	}{
		{struct{ At time.Time }{}, "", ""},
		{struct{ W []wraps }{}, "", ""},
		{struct {
			Plain
			M int
		}{}, "", ""},
		{inherits{}, "inherits.Time is embedded", "inherits a marshaler"},
		{named{}, "", "inherits a marshaler"},
		{struct{ In map[string][]*inherits }{}, ".In[] inherits", ".In[] inherits"},
		{struct{ D date }{}, ".D inherits", ""},
		{ambiguous{}, "ambiguous.Time is embedded", "inherits a marshaler"},
		{link{}, "link.URL is embedded", "link.URL is embedded"},
		{shadow{}, "hides", "hides"},
		{Chain{}, "its own type", "its own type"},
		{map[int]big.Int{}, "", "pointer receiver"},
		{map[inherits]int{}, "has keys", "has keys"},
	} {
		typ := reflect.TypeOf(c.value)
		for _, pair := range [][2]string{{AvroLoss(typ), c.avro}, {JSONLoss(typ), c.json}} {
			if got, want := pair[0], pair[1]; (got == "") != (want == "") || !strings.Contains(got, want) {
				t.Errorf("%v: loss %q, want %q", typ, got, want)
			}
		}
	}
}
