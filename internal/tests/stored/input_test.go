//go:build long

package stored

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/encoding/readback"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/state"
)

// currencyCode refuses its zero value.
type currencyCode string

func (c currencyCode) MarshalText() ([]byte, error) { return []byte(c), nil }

func (c *currencyCode) UnmarshalText(text []byte) error {
	*c = currencyCode(text)
	if *c != "EUR" {
		return errors.New("unknown currency")
	}
	return nil
}

// urgency writes its zero value as "unknown", and refuses that text.
type urgency int

func (u urgency) MarshalText() ([]byte, error) { return []byte([]string{"unknown", "high"}[u]), nil }

func (u *urgency) UnmarshalText(text []byte) error {
	if string(text) != "high" {
		return errors.New("invalid urgency")
	}
	*u = 1
	return nil
}

// mailbox only validates and normalizes, so it has no MarshalText.
type mailbox string

func (m *mailbox) UnmarshalText(text []byte) error {
	*m = mailbox(strings.ToLower(string(text)))
	if !strings.Contains(string(text), "@") {
		return errors.New("invalid address")
	}
	return nil
}

type charge struct{ Currency currencyCode }

// opaqueCodec hides all that a wrapper can: it creates a codec in each call, copies the bytes and replaces errors.
type opaqueCodec[T any] struct{ codec.Codec[T] }

func (c opaqueCodec[T]) Decode(src []byte) (T, error) {
	inner := must(codec.For[T]())
	if inner.Format() != c.Format() {
		inner = must(codec.Avro[T]())
	}
	v, err := inner.Decode(bytes.Clone(src))
	if err != nil {
		return v, errors.New(err.Error())
	}
	return v, nil
}

// wantRefused checks that v is invalid as input, and is read back if it was stored.
func wantRefused[T comparable](t *testing.T, v T, cause string) {
	t.Helper()
	for _, c := range []codec.Codec[T]{must(codec.For[T]()), must(codec.Avro[T]())} {
		encoded := must(c.Append(nil, v))
		for _, reader := range []codec.Codec[T]{c, struct{ codec.Codec[T] }{c}, opaqueCodec[T]{c}} {
			if got, err := readback.Decode(reader, encoded); err != nil || got != v {
				t.Errorf("%+v is read back as %+v, %v", v, got, err)
			}
			_, err := reader.Decode(encoded)
			expect.Error(t, err, cause)
		}
	}
}

func TestAvroInputWithAnEmptyEnumeration(t *testing.T) {
	type fieldByField struct {
		time.Time
		Urgency urgency
	}
	wantRefused(t, charge{}, "unknown currency")
	wantRefused(t, urgency(0), "invalid urgency")
	wantRefused(t, fieldByField{}, "invalid urgency")
}

func TestAvroInputWithAnInvalidField(t *testing.T) {
	type payment struct {
		Voucher  uuid.NullUUID
		Currency currencyCode
		Payer    mailbox
	}
	c := must(codec.Avro[payment]())
	for _, voucher := range []uuid.NullUUID{{}, {UUID: uuid.Max, Valid: true}} {
		wantRefused(t, payment{voucher, "", "a@b"}, "unknown currency")
		wantRefused(t, payment{voucher, "EUR", "nobody"}, "invalid address")
		got, err := c.Decode(must(c.Append(nil, payment{voucher, "EUR", "A@B"})))
		if want := (payment{voucher, "EUR", "a@b"}); err != nil || got != want {
			t.Errorf("got %v, %v, want %v", got, err, want)
		}
	}
}

func TestStateReadsBackAnEmptyEnumerationWithAnyCodec(t *testing.T) {
	avro := must(codec.Avro[charge]())
	for _, opts := range [][]state.Option{nil, {state.Codec(avro)},
		{state.Codec[charge](struct{ codec.Codec[charge] }{avro})}, {state.Codec[charge](opaqueCodec[charge]{avro})}} {
		show := updating(func(c *charge, _ int64) string { return fmt.Sprint(*c) }, opts...)
		dir := t.TempDir()
		wantLines(t, deployProcess(t, dir, show, []int64{1, 2}), "{}", "{}")
		wantLines(t, deployProcess(t, dir, show, []int64{1, 2, 3}), "{}")
	}
}
