package state

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/cell"
)

// bundled has a list and two maps in a bundle.
type bundled struct {
	bundle         *cell.Bundle
	list           List[uint8]
	listed         *cell.Part
	numbers, texts cell.BundledMap[int64]
}

func declareBundled(r *Registry) *bundled {
	b := &bundled{bundle: cell.NewBundle(r.core()), list: ListIn[uint8](r, "list")}
	b.listed = b.bundle.AddList(r.core().Fields()[0])
	b.numbers = cell.BundledMapIn[int64](r.core(), b.bundle, "numbers", anycodec.TypeOf[int32](), cell.Options{})
	b.texts = cell.BundledMapIn[int64](r.core(), b.bundle, "texts", anycodec.TypeOf[string](), cell.Options{})
	return b
}

// bundleModel is the content of a bundled.
type bundleModel struct {
	list    []uint8
	numbers map[int64]int32
	texts   map[int64]string
}

func (m bundleModel) String() string { return fmt.Sprint(m.list, m.numbers, m.texts) }

// readPlainly restores a snapshot into ordinary states of the same names.
func readPlainly(t *testing.T, from *stored) bundleModel {
	type plain struct {
		list    List[uint8]
		numbers Map[int64, int32]
		texts   Map[int64, string]
	}
	s, h := newStore(t, 1, func(r *Registry) plain {
		return plain{ListIn[uint8](r, "list"), MapIn[int64, int32](r, "numbers"), MapIn[int64, string](r, "texts")}
	})
	s.load(t, from)
	s.seek(0)
	return bundleModel{slices.Collect(h.list.All()), maps.Collect(h.numbers.All()), maps.Collect(h.texts.All())}
}

// change makes a random change of an open bundle and of its model. The collections tend towards a size.
func (b *bundled) change(t *testing.T, r *rand.Rand, m *bundleModel, size int) {
	k := r.Int64N(int64(size)) << 8 // The encodings of the keys begin with the same byte.
	switch how := r.IntN(40); {
	case how < 12:
		n := r.Int32()
		m.numbers[k] = n
		ok(t, b.numbers.Store(k, erased.RefTo(&n)))
	case how < 24:
		m.texts[k] = strings.Repeat(fmt.Sprint(how), r.IntN(4)*25)
		ok(t, b.texts.StoreEncoded(k, []byte(m.texts[k])))
	case how < 34:
		delete(m.numbers, k)
		delete(m.texts, k)
		ok(t, b.numbers.Remove(k))
		ok(t, b.texts.Remove(k))
	case how < 39:
		m.list = slices.Repeat([]uint8{uint8(k >> 8), uint8(how)}, r.IntN(size)*20)
		if b.listed.CanHold(len(m.list)) {
			b.listed.Set(len(m.list), m.list)
		} else {
			b.listed.Set(0, nil)
			ok(t, b.list.Update(m.list))
		}
	default:
		clear(m.texts)
		b.texts.Clear()
	}
}

// expect compares the list and some entries of an open bundle with the model.
func (b *bundled) expect(t *testing.T, m *bundleModel, keys int) {
	list := append(slices.Collect(b.list.All()), b.listed.Elements()...)
	equals(t, "list", string(list), string(m.list))
	for i := range int64(keys) {
		var n int32
		var text string
		found, err := b.numbers.Lookup(i<<8, erased.RefTo(&n))
		ok(t, err)
		_, inModel := m.numbers[i<<8]
		equals(t, "found", found, inModel)
		equals(t, "number", n, m.numbers[i<<8])
		_, err = b.texts.Lookup(i<<8, erased.RefTo(&text))
		ok(t, err)
		equals(t, "text", text, m.texts[i<<8])
	}
}

// isOneBlock reports whether the key 0 has several collections, which all have the same block.
func isOneBlock(s *store) bool {
	var blocks []uint32
	for _, f := range s.reg.core().Fields() {
		if f.Has(s.ptr(0)) {
			blocks = append(blocks, uint32(f.Span(s.ptr(0), true).Block))
		}
	}
	return len(blocks) > 1 && len(slices.Compact(blocks)) == 1
}

// The key grows and shrinks, so it moves between the forms. A snapshot is read only after further changes.
func TestBundleEqualsSeparateCollections(t *testing.T) {
	const maxSize = 60
	r := rand.New(rand.NewPCG(1, 2))
	s, b := newStore(t, 1, declareBundled)
	s.seek(0)
	m := bundleModel{numbers: map[int64]int32{}, texts: map[int64]string{}}
	pending, wanted := s.freeze(), m.String()
	moves, wasOneBlock := 0, false
	for round := range 3000 {
		b.bundle.Open()
		b.expect(t, &m, maxSize)
		for range r.IntN(12) {
			b.change(t, r, &m, []int{3, maxSize, 3, 12}[round/50%4])
		}
		b.expect(t, &m, maxSize)
		ok(t, b.bundle.Close())
		if isOneBlock(s) != wasOneBlock {
			moves++
			wasOneBlock = !wasOneBlock
		}
		if r.IntN(20) == 0 { // A tier can move a single collection out of memory, and load it again.
			f, p, a := s.reg.core().Fields()[r.IntN(3)], s.ptr(0), s.cur.Arena
			if f.Has(p) {
				value, err := f.Append(nil, p, a.View())
				ok(t, err)
				f.Clear(p, a)
				ok(t, f.Load(value, false, p, a, 0))
			}
		}
		if round%20 == 0 && pending == nil {
			pending, wanted = s.freeze(), m.String()
		} else if round%20 == 10 {
			snapshot, err := pending.encode()
			ok(t, err)
			pending.thaw()
			pending = nil
			equals(t, "snapshot", readPlainly(t, snapshot).String(), wanted)
		}
	}
	if moves < 30 {
		t.Errorf("%d moves between the forms: the case tests little", moves)
	}
	for _, f := range s.reg.core().Fields() {
		if f.Has(s.ptr(0)) {
			f.Clear(s.ptr(0), s.cur.Arena)
		}
	}
	equals(t, "live bytes", s.cur.Arena.Live(), 0)
}

func TestSmallRestoredCollectionsBecomeOneBlock(t *testing.T) {
	before, b := newStore(t, 1, declareBundled)
	before.seek(0)
	b.bundle.Open()
	b.listed.Set(1, []byte{7})
	ok(t, b.texts.StoreEncoded(1, []byte("one")))
	ok(t, b.bundle.Close())
	equals(t, "one block at first", isOneBlock(before), true)

	s, b := newStore(t, 1, declareBundled)
	s.load(t, before.snapshot(t))
	equals(t, "one block after the restore", isOneBlock(s), false)
	s.seek(0)
	b.bundle.Open()
	ok(t, b.bundle.Close())
	equals(t, "one block after an access", isOneBlock(s), true)
	equals(t, "content", readPlainly(t, s.snapshot(t)).String(), "[7] map[] map[1:one]")
}
