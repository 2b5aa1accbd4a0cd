package heap

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/untouched"
)

// noTier is a tier that is never called.
type noTier struct{ Tier }

func (noTier) Close()               {}
func (noTier) Maintain(int64) error { return nil }

// Arbitrary bytes either load as a row or fail with an error, and a loaded row encodes to a valid
// row.
func FuzzRow(f *testing.F) {
	f.Add([]byte{0})
	f.Add([]byte{1, 1, 2, 3, 4, 5, 6, 7, 8})
	f.Add([]byte{2, 10, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 'h', 'i'})
	f.Add([]byte{4, 9, 0, 0, 0, 1, 5, 0, 0, 0, 0, 0, 0, 0, 5, 0, 0, 0, 0, 0, 0, 0})
	f.Add([]byte{0xFF, 0xFF, 0xFF, 0xFF, 0x0F})
	pool := memory.NewPool(0)
	n, s := newNumber("n"), newText("s", 0)
	store, err := New[int64](Options{Operator: "op", Fields: []*entry.Field{n.Field, s.Field, NewTimerField(entry.EventTime)},
		Cursor: &entry.Cursor{}, MaxParallelism: 1, Range: whole(1), Pool: pool, Tier: noTier{}, Share: memory.NewBudget(0, 1).Share()})
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, row []byte) {
		load := func(row []byte) (entry.Ptr, error) {
			words := make([]uint64, store.core.size/8)
			p := entry.Ptr(unsafe.Pointer(unsafe.SliceData(words)))
			return p, store.core.cache.loadRow(p, row)
		}
		p, err := load(row)
		if err != nil {
			return
		}
		again, err := store.core.cache.appendRow(nil, p, store.core.arena.View())
		if err != nil {
			t.Fatal(err)
		}
		q, err := load(again)
		if err != nil {
			t.Fatalf("%x was read and written as %x, which is refused: %v", row, again, err)
		}
		third, err := store.core.cache.appendRow(nil, q, store.core.arena.View())
		if err != nil || !bytes.Equal(again, third) {
			t.Fatalf("%x became %x, error %v", again, third, err)
		}
		for _, p := range []entry.Ptr{p, q} {
			for _, f := range store.core.fields {
				if f.Has(p) {
					f.Clear(p, store.core.arena)
				}
			}
		}
	})
}

func TestRowValueTooLarge(t *testing.T) {
	if err := checkRowValue(maxRowValue); err != nil {
		t.Error(err)
	}
	err := checkRowValue(maxRowValue + 1)
	if err == nil || !strings.Contains(err.Error(), "1073741825 bytes") || !strings.Contains(err.Error(), "part of the key") {
		t.Errorf("error %v", err)
	}
}

// rowOfFields encodes a row in which all fields are present.
func rowOfFields(dst []byte, fields ...*entry.Field) error {
	var words [8]uint64
	p := entry.Ptr(unsafe.Pointer(&words))
	for i, f := range fields {
		f.Bit = 1 << i
		*entry.Bits(p) |= f.Bit
	}
	_, err := (&Cache{store: &core{fields: fields}}).appendRow(dst, p, memory.View{})
	return err
}

func TestValueThatIsTooLargeIsNotCopied(t *testing.T) {
	value := untouched.Bytes(t, maxRowValue+1)
	err := rowOfFields(nil, &entry.Field{
		Name:   "blob",
		Stored: func(entry.Ptr, memory.View) []byte { return value },
		Append: func([]byte, entry.Ptr, memory.View) ([]byte, error) { return nil, errors.New("copied") },
	})
	expect.Error(t, err, `state "blob"`, "at most 1073741824", "heap backend")
}

func TestStatesOfAKeyThatExceedARow(t *testing.T) {
	largest := func(name string) *entry.Field {
		return &entry.Field{Name: name, Append: func(dst []byte, _ entry.Ptr, _ memory.View) ([]byte, error) {
			return dst[:len(dst)+maxRowValue], nil
		}}
	}
	room := untouched.Bytes(t, 5<<30)[:0]
	expect.NoError(t, rowOfFields(room, largest("a"), largest("b"), largest("c")))
	err := rowOfFields(room, largest("a"), largest("b"), largest("c"), largest("d"))
	expect.Error(t, err, `state "d"`, "the limit is 4293918720", "heap backend")
}
