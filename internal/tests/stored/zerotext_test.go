//go:build long

package stored

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// binaryID has only the binary methods of uuid.NullUUID, which write no bytes for the zero value and then require 16.
type binaryID struct{ id uuid.NullUUID }

func (b binaryID) MarshalBinary() ([]byte, error)    { return b.id.MarshalBinary() }
func (b *binaryID) UnmarshalBinary(src []byte) error { return b.id.UnmarshalBinary(src) }

// pointerID has a marshaler with a pointer receiver.
type pointerID struct{ id uuid.NullUUID }

func (p *pointerID) MarshalText() ([]byte, error)   { return p.id.MarshalText() }
func (p *pointerID) UnmarshalText(src []byte) error { return p.id.UnmarshalText(src) }

// readsBack stores v, and reads it before and after a restore.
func readsBack[T any](t *testing.T, v T) {
	t.Helper()
	swap := updating(func(stored *T, _ int64) string {
		before := fmt.Sprint(*stored)
		*stored = v
		return before
	})
	dir := t.TempDir()
	wantLines(t, deployProcess(t, dir, swap, []int64{1, 2})[1:], fmt.Sprint(v))
	wantLines(t, deployProcess(t, dir, swap, []int64{1, 2, 3}), fmt.Sprint(v))
}

type owned struct {
	Name   string
	Owner  uuid.NullUUID
	Others []uuid.NullUUID
}

func TestAZeroValueThatItsUnmarshalerRefusesIsReadBack(t *testing.T) {
	type inPlaceOfAvro struct {
		Card  maskedCard
		Owner uuid.NullUUID
	}
	type withoutPlan struct {
		Owner uuid.NullUUID
		None  map[string]pointerID
		At    time.Time
	}
	readsBack(t, owned{Name: "a", Others: []uuid.NullUUID{{UUID: uuid.Max, Valid: true}, {}}})
	readsBack(t, inPlaceOfAvro{Card: "a"})
	readsBack(t, withoutPlan{At: time.Unix(1, 0).UTC()})
	readsBack(t, map[int]uuid.NullUUID{1: {}})
	readsBack(t, []binaryID{{}})
}

func TestANewNullUUIDIsZero(t *testing.T) {
	type unowned struct{ Name string }
	dir := t.TempDir()
	deployProcess(t, dir, updating(func(u *unowned, _ int64) string { u.Name = "a"; return "" }), []int64{1})
	wantLines(t, deployProcess(t, dir, updating(func(o *owned, _ int64) string { return fmt.Sprint(o.Name, o.Owner.Valid) }), []int64{1, 2}), "afalse")
}

// Operator state uses these codecs for a value that keyed state would copy.
func TestOnlyTheBytesOfTheZeroValueAreAccepted(t *testing.T) {
	text := must(codec.For[uuid.NullUUID]())
	if got := must(text.Decode(must(text.Append(nil, uuid.NullUUID{})))); got.Valid {
		t.Errorf("got %v, want the zero value", got)
	}
	_, err := text.Decode([]byte("none"))
	expect.Error(t, err, "invalid UUID")
	binary := must(codec.For[binaryID]())
	_, err = binary.Decode(nil)
	expect.NoError(t, err)
	_, err = binary.Decode([]byte{1})
	expect.Error(t, err, "invalid UUID")
}
