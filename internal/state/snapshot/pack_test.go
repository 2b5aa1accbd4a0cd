package snapshot

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"path"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/file"
	"github.com/weirstream/weir/internal/storage/mem"
	"github.com/weirstream/weir/internal/testutil/expect"
)

const packDir = "job/chk-7"

func beginPacked(blobs storage.Blobs, p *Packer, id int64, subtask int) *Upload {
	up := NewUploads(Writer{"3f9c", 3, "dedupe", subtask}, nil).Begin(id, blobs, packDir, true)
	up.PackWith(p)
	return up
}

// inPieces returns a callback that writes data in several calls.
func inPieces(data []byte) func(io.Writer) error {
	return func(w io.Writer) error {
		for piece := range slices.Chunk(data, len(data)/3+1) {
			if _, err := w.Write(piece); err != nil {
				return err
			}
		}
		return nil
	}
}

// sampleMetadata4 stores a snapshot whose two subtasks have their files in one pack, and a shared pack.
func sampleMetadata4(t testing.TB, blobs storage.Blobs) *Metadata {
	t.Helper()
	data, _ := writeFile(t, S2, sample(40))
	m, packer := sampleMetadata(8), NewPacker(smallFile)
	m.Files = nil
	m.Operators[1].Subtasks = nil
	var packed []Packed
	for i := range 4 {
		up := beginPacked(blobs, packer, 7, i)
		f, err := up.PutAs(t.Context(), []string{up.Name(), up.newName(true)}[i/2], inPieces(data))
		check(t, err)
		m.Operators[1].Subtasks = append(m.Operators[1].Subtasks, Subtask{Index: i, File: f.Name})
		m.Files, packed = append(m.Files, f), append(up.Packed(), packed...)
	}
	check(t, StorePacks(t.Context(), blobs, packDir, packed))
	check(t, Store(t.Context(), blobs, packDir, m))
	return m
}

func TestGoldenPacks(t *testing.T) {
	dir := filepath.Join("testdata", "v4", "packs")
	fresh := mem.New()
	want := sampleMetadata4(t, fresh)
	want.upgrade()
	for version, blobs := range map[int]storage.Blobs{MetadataVersion: fresh, 4: file.New(dir)} {
		m, err := Load(t.Context(), blobs, packDir)
		check(t, err)
		check(t, Verify(t.Context(), blobs, packDir, m))
		if m.FormatVersion != version || !reflect.DeepEqual(m.Operators, want.Operators) || len(StoredFiles(m.Files)) != 2 {
			t.Errorf("metadata %+v, want %+v", m, want)
		}
		if got := m.SharedFiles(packDir); !slices.Equal(got, []string{"job/shared/3f9c-a3-dedupe-2-1.pack"}) {
			t.Errorf("shared files %v", got)
		}
		for _, f := range m.Files {
			groups, err := readFile(t.Context(), blobs, path.Join(packDir, f.Name), f)
			check(t, err)
			equalGroups(t, groups, sample(40))
		}
	}
}

func TestDamageInAPackIsFound(t *testing.T) {
	blobs := mem.New()
	m := sampleMetadata4(t, blobs)
	name := path.Join(packDir, m.Files[1].Pack)
	data, err := blobs.Get(t.Context(), name)
	check(t, err)
	store(t, blobs, name, data[:len(data)-1])
	expect.ErrorIs(t, Verify(t.Context(), blobs, packDir, m), ErrTruncated)
	data = bytes.Clone(data)
	data[m.Files[1].Offset+100] ^= 1
	store(t, blobs, name, data)
	expect.ErrorIs(t, Verify(t.Context(), blobs, packDir, m), ErrChecksum)
}

func TestInvalidPacksAreRefused(t *testing.T) {
	for _, f := range []File{
		{Pack: "../x.pack"}, {Pack: MetadataName}, {Offset: 1}, {Pack: "x.pack", Offset: -1}, {Pack: "x.pack", Offset: 1, Size: math.MaxInt64},
	} {
		f.Name = "x"
		expect.ErrorIs(t, (&Metadata{Files: []File{f}}).check(), ErrMalformed)
	}
	gap := []Packed{{"x.pack", 1, []byte("x")}}
	if StorePacks(t.Context(), mem.New(), packDir, gap) == nil {
		t.Error("a pack with a gap was stored")
	}
}

// A file that is large, or exceeds the budget of its checkpoint, goes to the storage and leaves the
// budget to other files.
func TestPackingIsBounded(t *testing.T) {
	const budget = 2 * smallFile
	blobs, packer := mem.New(), NewPacker(budget)
	var files []File
	var packed []Packed
	for i, c := range []struct {
		id, size int64
		packed   bool
	}{{1, smallFile + 1, false}, {1, smallFile, true}, {1, smallFile - 9, true}, {1, 10, false}, {1, 9, true}, {2, 10, true}} {
		up := beginPacked(blobs, packer, c.id, i)
		data := bytes.Repeat([]byte{byte(i)}, int(c.size))
		f, err := up.PutData(t.Context(), inPieces(data))
		check(t, err)
		if (f.Pack != "") != c.packed || f.Size != c.size || f.CRC != checksum(data) || f.Offset+f.Size > smallFile && c.packed {
			t.Errorf("file %d is %+v", i, f)
		}
		files, packed = append(files, f), append(packed, up.Packed()...)
	}
	check(t, StorePacks(t.Context(), blobs, packDir, packed))
	for _, f := range files {
		check(t, VerifyFile(t.Context(), blobs, path.Join(packDir, f.Name), f, func(int64) {}))
	}
}

// refusing is a storage whose Put fails without calling its callback.
type refusing struct{ storage.Blobs }

func (refusing) Put(context.Context, string, func(io.Writer) error) error { return io.ErrClosedPipe }

func TestFailuresOfAFileThatOutgrowsThePack(t *testing.T) {
	blobs := mem.New()
	data := make([]byte, 30)
	codec := errors.New("codec")
	_, err := beginPacked(refusing{blobs}, NewPacker(20), 1, 0).PutData(t.Context(), inPieces(data))
	if !errors.Is(err, io.ErrClosedPipe) || !StorageFailed(err) {
		t.Errorf("a failure of the storage is %v", err)
	}
	for _, budget := range []int64{20, 40} {
		_, err = beginPacked(blobs, NewPacker(budget), 1, 0).PutData(t.Context(), func(w io.Writer) error { return errors.Join(inPieces(data)(w), codec) })
		if !errors.Is(err, codec) || StorageFailed(err) {
			t.Errorf("a failure of the callback is %v", err)
		}
	}
	func() {
		defer func() { _ = recover() }()
		_, _ = beginPacked(blobs, NewPacker(20), 1, 0).PutData(t.Context(), func(w io.Writer) error { panic(inPieces(data)(w)) })
	}()
	check(t, blobs.List(t.Context(), "", func(name string, _ int64) error { return errors.New(name + " was stored") }))
}

func TestLargeMetadataIsNotIndented(t *testing.T) {
	m := &Metadata{Operators: make([]Operator, 1000)}
	b, err := EncodeMetadata(m)
	check(t, err)
	got, err := DecodeMetadata(b)
	check(t, err)
	if lines := bytes.Count(b, []byte("\n")); lines != 2 || len(got.Operators) != len(m.Operators) {
		t.Errorf("%d lines with %d operators", lines, len(got.Operators))
	}
}

func TestSmallFileIsRestoredInOneRequest(t *testing.T) {
	blobs := &counting{Blobs: mem.New()}
	m := sampleMetadata4(t, blobs)
	c, err := OpenChain(t.Context(), blobs, packDir, m.Files[1:2], keygroup.Range{Last: 127})
	check(t, err)
	for _, g := range c.Groups() {
		for _, op := range c.Operators() {
			check(t, c.Load(t.Context(), g, &Operator{ID: op}, &collector{buffer: maxSmallGroup}))
		}
	}
	if n := blobs.reads.Load(); n != 1 || len(c.Groups()) < 2 {
		t.Errorf("%d requests for %d key groups", n, len(c.Groups()))
	}
}

// A subtask whose state was too large for a pack does not hold its next file in memory.
func TestAFileAfterALargeFileIsNotHeld(t *testing.T) {
	all := NewUploads(Writer{"3f9c", 3, "dedupe", 0}, nil)
	packer := NewPacker(2 * smallFile)
	blobs := mem.New()
	for id, c := range []struct {
		size   int
		packed bool
	}{{1, true}, {smallFile + 1, false}, {1, false}, {1, true}} {
		up := all.Begin(int64(id), blobs, path.Join("job", string(rune('a'+id))), true)
		up.PackWith(packer)
		f, err := up.PutAs(t.Context(), up.Name(), inPieces(make([]byte, c.size)))
		check(t, err)
		if (f.Pack != "") != c.packed {
			t.Errorf("checkpoint %d: got %+v, want packed %v", id, f, c.packed)
		}
	}
}
