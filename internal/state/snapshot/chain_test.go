package snapshot

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/file"
	"github.com/weirstream/weir/internal/storage/mem"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// entries are the values of a state by key.
type entries map[string]uint64

// inOrder returns keys in the order of state tables.
func inOrder(keys ...string) []string {
	slices.SortFunc(keys, func(a, b string) int {
		return Key{keygroup.HashEncoded([]byte(a)), []byte(a)}.Compare(Key{keygroup.HashEncoded([]byte(b)), []byte(b)})
	})
	return keys
}

func valuesOf(state string, e entries) section {
	var data []byte
	for _, k := range inOrder(slices.Collect(maps.Keys(e))...) {
		data = binary.LittleEndian.AppendUint64(AppendItem(data, 0, []byte(k)), e[k])
	}
	return section{SectionHeader{"op", keyFormat, State{Name: state, Kind: "value", Format: countState.Format}, len(e)}, data}
}

func keysOf(keys ...string) section {
	var data []byte
	for _, k := range inOrder(keys...) {
		data = AppendItem(data, 0, []byte(k))
	}
	return section{SectionHeader{"op", keyFormat, State{Kind: ChangedKeys}, len(keys)}, data}
}

func allKeys() section { return section{SectionHeader{"op", keyFormat, State{Kind: AllKeys}, 0}, nil} }

func rawOf(s string) section {
	return section{SectionHeader{"op", keyFormat, State{Name: "raw", Kind: RawKind}, 1}, []byte(s)}
}

// putChain writes a base file and deltas.
func putChain(t testing.TB, blobs storage.Blobs, files ...map[int][]section) []File {
	t.Helper()
	var out []File
	for i, groups := range files {
		f := File{Name: fmt.Sprint("file-", i)}
		check(t, blobs.Put(t.Context(), f.Name, func(w io.Writer) (err error) {
			fw := NewFileWriter(w, S2)
			if i > 0 {
				fw = NewDeltaWriter(w, S2)
			}
			if hasPatches(groups) {
				fw = NewPatchWriter(w, S2)
			}
			for _, g := range sortedKeys(groups) {
				check(t, fw.BeginGroup(g))
				for _, s := range groups[g] {
					check(t, fw.Section(s.Operator, s.KeyFormat, s.State, s.Count, s.Data))
				}
				check(t, fw.EndGroup())
			}
			f.Size, f.CRC, err = fw.Close()
			return err
		}))
		out = append(out, f)
	}
	return out
}

var anyGroup = keygroup.Range{First: 0, Last: 1 << 15}

// collector is a Loader that turns the values of a key group into sections.
type collector struct {
	buffer   int
	sections []section
	// announced is the number of keys that BeginGroup received, and last is the newest key.
	announced int
	last      *Key
}

func (c *collector) BufferBytes() int       { return c.buffer }
func (*collector) TakesPieces(string) bool  { return false }
func (*collector) NoteBase(int, int, int64) {}
func (*collector) EndGroup() error          { return nil }

func (c *collector) BeginGroup(_, keys int, _ int64) error {
	c.announced = keys
	c.last = nil
	return nil
}

func (c *collector) RestoreSection(_ int, st State, count int, data []byte) error {
	c.sections = append(c.sections, section{SectionHeader{"op", keyFormat, st, count}, data})
	return nil
}

func (c *collector) RestoreValue(st *State, key, value []byte) error {
	k := Key{keygroup.HashEncoded(key), bytes.Clone(key)}
	if c.last != nil && c.last.Compare(k) > 0 {
		return fmt.Errorf("key %q follows %q", key, c.last.Encoded)
	}
	c.last = &k
	i := slices.IndexFunc(c.sections, func(s section) bool { return s.State == *st })
	if i < 0 {
		i = len(c.sections)
		c.sections = append(c.sections, section{SectionHeader{"op", keyFormat, *st, 0}, nil})
	}
	s := &c.sections[i]
	s.Count++
	s.Data = AppendItem(AppendItem(s.Data, 0, key), st.Format.Size, value)
	return nil
}

var chainOperator = &Operator{ID: "op", States: []State{{Name: "x"}, {Name: "y"}, {Name: "m"}, {Name: "raw"}}}

// loadSections returns the merged sections of a key group. It loads the key group as a small one and as a large
// one, and fails the test if the results differ.
func loadSections(t *testing.T, c *Chain, group int) ([]section, error) {
	t.Helper()
	small, large := &collector{buffer: maxSmallGroup}, &collector{buffer: 1}
	err := c.Load(t.Context(), group, chainOperator, small)
	largeErr := c.Load(t.Context(), group, chainOperator, large)
	if errors.Is(err, ErrMalformed) != errors.Is(largeErr, ErrMalformed) {
		t.Fatalf("a small key group gives the error %v, a large one %v", err, largeErr)
	}
	if err == nil && !reflect.DeepEqual(small.sections, large.sections) {
		t.Fatalf("a small key group gives %+v, a large one %+v", small.sections, large.sections)
	}
	return small.sections, cmp.Or(err, largeErr)
}

// readChain returns the content of a key group in a chain, as "state key=value" and "raw bytes".
func readChain(t *testing.T, blobs storage.Blobs, files []File, group int) ([]string, error) {
	c, err := OpenChain(t.Context(), blobs, "", files, anyGroup)
	if err != nil {
		return nil, err
	}
	sections, err := loadSections(t, c, group)
	if err != nil {
		return nil, err
	}
	var out []string
	for _, s := range sections {
		if s.State.Kind == RawKind {
			out = append(out, "raw "+string(s.Data))
			continue
		}
		rest := s.Data
		for range s.Count {
			var k, v []byte
			if k, rest, err = Item(rest, s.KeyFormat.Size); err == nil {
				v, rest, err = Item(rest, s.State.Format.Size)
			}
			if err != nil {
				return nil, err
			}
			out = append(out, fmt.Sprintf("%s %s=%d", s.State.Name, k, binary.LittleEndian.Uint64(v)))
		}
		if len(rest) > 0 {
			return nil, errors.New("bytes are left")
		}
	}
	slices.Sort(out)
	return out, nil
}

// sampleChain is a base file with three deltas.
func sampleChain() []map[int][]section {
	return []map[int][]section{
		{1: {valuesOf("x", entries{"a": 1, "b": 2, "c": 3, "d": 4}), valuesOf("y", entries{"a": 5, "e": 6}), rawOf("old")},
			2: {valuesOf("x", entries{"p": 1})}, 3: {valuesOf("x", entries{"q": 1})}, 4: {valuesOf("x", entries{"gone": 1})}},
		{1: {keysOf("a", "b", "new"), valuesOf("x", entries{"b": 20, "new": 21}), valuesOf("y", entries{"b": 22}), rawOf("newer")}},
		{1: {keysOf("b", "c"), valuesOf("x", entries{"b": 30}), rawOf("newest")}, 3: {allKeys(), valuesOf("x", entries{"r": 31})}, 4: {allKeys()}},
		{3: {keysOf("s"), valuesOf("y", entries{"s": 41})}, 1: {rawOf("last")}},
	}
}

var wantChain = map[int]string{
	1: "raw last, x b=30, x d=4, x new=21, y e=6",
	2: "x p=1",
	3: "x r=31, y s=41",
	4: "",
	5: "",
}

func checkChain(t *testing.T, blobs storage.Blobs, files []File) {
	t.Helper()
	for g, want := range wantChain {
		got, err := readChain(t, blobs, files, g)
		if err != nil || strings.Join(got, ", ") != want {
			t.Errorf("group %d: %v, %v, want %s", g, got, err, want)
		}
	}
}

func TestChain(t *testing.T) {
	blobs := mem.New()
	files := putChain(t, blobs, sampleChain()...)
	checkChain(t, blobs, files)
	c, err := OpenChain(t.Context(), blobs, "", files, anyGroup)
	check(t, err)
	if got := c.Groups(); !slices.Equal(got, []int{1, 2, 3, 4}) {
		t.Errorf("groups %v", got)
	}
	if got := c.Operators(); !slices.Equal(got, []string{"op"}) {
		t.Errorf("operators %v", got)
	}
	// A key group that was rewritten in full does not need the earlier files.
	if got, err := readChain(t, blobs, files[2:], 3); err != nil || strings.Join(got, ", ") != wantChain[3] {
		t.Errorf("the last files: %v, %v", got, err)
	}
	_, err = readChain(t, blobs, files[2:], 1)
	expect.ErrorIs(t, err, ErrMalformed)
}

// Deltas are prefetched in one read, not one key group at a time.
func TestChainPrefetchesDeltas(t *testing.T) {
	blobs := &counting{Blobs: mem.New()}
	files := putChain(t, blobs, sampleChain()...)
	c, err := openChain(t.Context(), blobs, "", files, anyGroup, false)
	check(t, err)
	opened := blobs.reads.Load()
	for _, g := range c.Groups() {
		check(t, c.Load(t.Context(), g, chainOperator, &collector{buffer: maxSmallGroup}))
	}
	if n := blobs.reads.Load() - opened; n != 2 {
		t.Errorf("%d reads for 4 key groups, want only the 2 necessary reads of the base file", n)
	}
}

// The headers of these sections suggest 4 keys.
func TestSmallGroupAnnouncesItsKeysExactly(t *testing.T) {
	blobs := mem.New()
	files := putChain(t, blobs,
		map[int][]section{1: {valuesOf("x", entries{"a": 1, "b": 2, "c": 3, "d": 4}), valuesOf("y", entries{"d": 5})}},
		map[int][]section{1: {keysOf("a", "b", "c", "e"), valuesOf("x", entries{"e": 6})}})
	c, err := OpenChain(t.Context(), blobs, "", files, anyGroup)
	check(t, err)
	to := &collector{buffer: maxSmallGroup}
	check(t, c.Load(t.Context(), 1, chainOperator, to))
	if to.announced != 2 {
		t.Errorf("%d keys are announced, want 2", to.announced)
	}
}

// The key groups of a range share a buffer, but a loader may keep raw state.
func TestRawStateOutlivesItsGroup(t *testing.T) {
	blobs := mem.New()
	files := putChain(t, blobs, map[int][]section{1: {rawOf("one")}, 2: {rawOf("two")}})
	c, err := OpenChain(t.Context(), blobs, "", files, anyGroup)
	check(t, err)
	to := &collector{buffer: maxSmallGroup}
	check(t, c.LoadRange(t.Context(), anyGroup, chainOperator, to))
	if want := []section{rawOf("one"), rawOf("two")}; !reflect.DeepEqual(to.sections, want) {
		t.Errorf("got %+v, want %+v", to.sections, want)
	}
}

type counting struct {
	storage.Blobs
	reads atomic.Int64
}

func (c *counting) GetRange(ctx context.Context, name string, off, n int64) ([]byte, error) {
	c.reads.Add(1)
	return c.Blobs.GetRange(ctx, name, off, n)
}

func TestChainRefuses(t *testing.T) {
	base := map[int][]section{1: {valuesOf("x", entries{"a": 1, "b": 2})}}
	disorder := keysOf("a", "b", "c")
	twice := keysOf("a")
	long := keysOf("a")
	shortBase := valuesOf("x", entries{"a": 1})
	disorder.Data = AppendItem(AppendItem(nil, 0, []byte(inOrder("a", "b")[1])), 0, []byte(inOrder("a", "b")[0]))
	disorder.Count = 2
	twice.Data, twice.Count = append(bytes.Clone(twice.Data), twice.Data...), 2
	long.Data = append(bytes.Clone(long.Data), 0)
	shortBase.Count = 2
	for name, c := range map[string]struct {
		files []map[int][]section
		want  string
	}{
		"keys out of order": {[]map[int][]section{base, {1: {disorder}}}, "entry 2 of 2 is out of order"},
		"a key twice":       {[]map[int][]section{base, {1: {twice}}}, "entry 2 of 2 is out of order"},
		"trailing bytes":    {[]map[int][]section{base, {1: {long}}}, "1 trailing bytes"},
		"keys come twice":   {[]map[int][]section{base, {1: {keysOf("a"), keysOf("b")}}}, "second list of changed keys"},
		"keys and all keys": {[]map[int][]section{base, {1: {keysOf("a"), allKeys()}}}, "second list of changed keys"},
		"no keys":           {[]map[int][]section{base, {1: {valuesOf("x", entries{"a": 1})}}}, `state "x" precedes the list of changed keys`},
		"a short base":      {[]map[int][]section{{1: {shortBase}}, {1: {keysOf("a")}}}, "entry 2 of 2"},
	} {
		blobs := mem.New()
		_, err := readChain(t, blobs, putChain(t, blobs, c.files...), 1)
		if !errors.Is(err, ErrMalformed) || !strings.Contains(err.Error(), c.want) || !strings.Contains(err.Error(), "key group 1") {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
	blobs := mem.New()
	files := putChain(t, blobs, base)
	_, err := OpenChain(t.Context(), blobs, "", append(files, files...), anyGroup)
	expect.ErrorIs(t, err, ErrMalformed)
	w := NewFileWriter(io.Discard, None)
	check(t, w.BeginGroup(0))
	if err := w.Section("op", keyFormat, State{Kind: ChangedKeys}, 0, nil); err == nil {
		t.Error("changes in a file that holds all state are accepted")
	}
	_, _, err = w.Close()
	if err == nil {
		t.Error("closing a file with an unfinished key group succeeded")
	}
}

// TestGoldenChain opens a chain as it was first written.
func TestGoldenChain(t *testing.T) {
	dir := filepath.Join("testdata", "chain")
	blobs := file.New(dir)
	if _, err := os.Stat(dir); os.IsNotExist(err) && *writeGolden {
		putChain(t, blobs, sampleChain()...)
	}
	var files []File
	for i := range sampleChain() {
		b, err := os.ReadFile(filepath.Join(dir, fmt.Sprint("file-", i)))
		check(t, err)
		files = append(files, File{Name: fmt.Sprint("file-", i), Size: int64(len(b)), CRC: checksum(b)})
	}
	checkChain(t, blobs, files)
}

// A chain yields each key once, with its newest value.
func FuzzChain(f *testing.F) {
	old := valuesOf("x", entries{"a": 1, "b": 2, "c": 3})
	keys := keysOf("b", "d")
	changed := valuesOf("x", entries{"d": 4})
	f.Add(old.Count, old.Data, keys.Count, keys.Data, changed.Count, changed.Data)
	f.Add(1, []byte("\x0112345678"), 1, []byte("\x01a"), 0, []byte{})
	f.Fuzz(func(t *testing.T, oldCount int, old []byte, keyCount int, keys []byte, count int, data []byte) {
		if min(oldCount, keyCount, count) < 0 || count == 0 && len(data) > 0 || oldCount == 0 && len(old) > 0 {
			return
		}
		with := func(s section, count int, data []byte) section {
			s.Count, s.Data = count, data
			return s
		}
		state, list := valuesOf("x", nil), keysOf()
		blobs := mem.New()
		files := putChain(t, blobs, map[int][]section{1: {with(state, oldCount, old)}},
			map[int][]section{1: {with(list, keyCount, keys), with(state, count, data)}})
		got, err := readChain(t, blobs, files, 1)
		if err != nil {
			return
		}
		before, err := readChain(t, blobs, files[:1], 1)
		check(t, err)
		gone := map[string]bool{}
		for rest := keys; len(rest) > 0; {
			var k []byte
			k, rest, err = Item(rest, 0)
			check(t, err)
			gone[string(k)] = true
		}
		for rest := data; len(rest) > 0; rest = rest[countState.Format.Size:] {
			var k []byte
			k, rest, err = Item(rest, 0)
			check(t, err)
			gone[string(k)] = true // A value supersedes older ones even if its key is not listed.
		}
		var want []string
		for _, e := range before {
			if key, _, _ := strings.Cut(strings.TrimPrefix(e, "x "), "="); !gone[key] {
				want = append(want, e)
			}
		}
		blobs = mem.New()
		newer, err := readChain(t, blobs, putChain(t, blobs, map[int][]section{1: {with(state, count, data)}}), 1)
		check(t, err)
		want = slices.Sorted(slices.Values(append(want, newer...)))
		if !slices.Equal(got, want) && !strings.Contains(string(old)+string(keys), "=") {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}
