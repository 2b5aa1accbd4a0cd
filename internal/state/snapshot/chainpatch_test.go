package snapshot

import (
	"errors"
	"io"
	"maps"
	"slices"
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/storage/mem"
)

func hasPatches(groups map[int][]section) bool {
	for _, sections := range groups {
		if slices.ContainsFunc(sections, func(s section) bool { return s.State.Kind == MapPatchKind }) {
			return true
		}
	}
	return false
}

// mapsOf returns a section of maps, or of patches, whose keys and values take one byte each.
func mapsOf(kind string, ttl bool, values map[string]string) section {
	var data []byte
	for _, k := range inOrder(slices.Collect(maps.Keys(values))...) {
		data = AppendItem(AppendItem(data, 0, []byte(k)), 0, []byte(values[k]))
	}
	st := State{Name: "m", Kind: kind, Key: codec.Format{ID: "uint8", Version: 1, Size: 1}, TTL: ttl}
	return section{SectionHeader{"op", keyFormat, st, len(values)}, data}
}

// readPatched returns the merged sections of a chain whose files hold one key group.
func readPatched(t *testing.T, files ...[]section) ([]section, error) {
	var groups []map[int][]section
	for _, f := range files {
		groups = append(groups, map[int][]section{1: f})
	}
	blobs := mem.New()
	c, err := OpenChain(t.Context(), blobs, "", putChain(t, blobs, groups...), anyGroup)
	check(t, err)
	return loadSections(t, c, 1)
}

func TestChainAppliesPatches(t *testing.T) {
	type m = map[string]string
	whole := func(v m) section { return mapsOf(mapKind, false, v) }
	patch := func(v m) section { return mapsOf(MapPatchKind, false, v) }
	base := []section{whole(m{"kept": "\x01a1", "twice": "\x02a1b2", "replaced": "\x01a1", "removed": "\x01a1", "rebased": "\x01a1"})}
	got, err := readPatched(t, base,
		[]section{keysOf("twice", "replaced", "removed", "rebased"), whole(m{"rebased": "\x01x1"}),
			patch(m{"twice": "\x01\x01a\x01c3", "replaced": "\x01\x00\x01b2", "removed": "\x01\x00\x01b2"})},
		nil,
		[]section{keysOf("twice", "replaced", "removed", "rebased"), whole(m{"replaced": "\x01z9"}),
			patch(m{"twice": "\x01\x00\x01c4", "rebased": "\x01\x00\x01y2"})})
	want := whole(m{"kept": "\x01a1", "twice": "\x02b2c4", "replaced": "\x01z9", "rebased": "\x02x1y2"})
	if err != nil || len(got) != 1 || got[0].SectionHeader != want.SectionHeader || string(got[0].Data) != string(want.Data) {
		t.Errorf("got %+v, want %+v; error %v", got, want, err)
	}

	const put = "\x01\x00\x01a1"
	for name, deltas := range map[string][][]section{
		"no map":         {{keysOf("new"), patch(m{"new": put})}},
		"removed map":    {{keysOf("kept")}, {keysOf("kept"), patch(m{"kept": put})}},
		"superseded map": {{allKeys()}, {keysOf("kept"), patch(m{"kept": put})}},
		"unlisted key":   {{keysOf("twice"), patch(m{"kept": put})}},
		"after all keys": {{allKeys(), patch(m{"kept": put})}},
		"another format": {{keysOf("kept"), mapsOf(MapPatchKind, true, m{"kept": "\x01\x00\x00"})}},
	} {
		if _, err := readPatched(t, append([][]section{base}, deltas...)...); !errors.Is(err, ErrMalformed) {
			t.Errorf("%s: error %v", name, err)
		}
	}
}

// A file omits a map whose entries have all expired, so a patch may find no map.
func TestPatchOfExpiredMap(t *testing.T) {
	got, err := readPatched(t, nil, []section{keysOf("k", "empty"),
		mapsOf(MapPatchKind, true, map[string]string{"k": "\x01\x01a\x0112345678b2", "empty": "\x01\x01a\x00"})})
	want := mapsOf(mapKind, true, map[string]string{"k": "\x0112345678b2"})
	if err != nil || len(got) != 1 || got[0].Count != 1 || string(got[0].Data) != string(want.Data) {
		t.Errorf("got %+v, want %+v; error %v", got, want, err)
	}
}

// An older release would misread patches, so they need a version that it refuses.
func TestPatchesNeedVersion3(t *testing.T) {
	w := NewDeltaWriter(io.Discard, None)
	check(t, w.BeginGroup(0))
	if err := w.Section("op", keyFormat, State{Kind: MapPatchKind}, 0, nil); err == nil {
		t.Error("a file of version 2 accepts patches")
	}
}

// Arbitrary maps and patches are refused as malformed, or give sections without patches.
func FuzzChainPatches(f *testing.F) {
	f.Add(false, []byte("\x01k\x03\x01a1"), []byte("\x01k\x05\x01\x00\x01b2"))
	f.Fuzz(func(t *testing.T, ttl bool, old, patches []byte) {
		one := map[string]string{"k": ""}
		base, delta := mapsOf(mapKind, ttl, one), mapsOf(MapPatchKind, ttl, one)
		base.Data, delta.Data = old, patches
		got, err := readPatched(t, []section{base}, []section{keysOf("k"), delta})
		if err != nil && !errors.Is(err, ErrMalformed) || hasPatches(map[int][]section{1: got}) {
			t.Fatalf("got %+v; error %v", got, err)
		}
	})
}
