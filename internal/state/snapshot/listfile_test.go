package snapshot

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/weirstream/weir/internal/storage/mem"
)

// The model is the division of the same states without files.
func TestSharesOfListFiles(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 1))
		var op Operator
		var inline [][]ListState
		contents := map[string][][]byte{}
		for range 1 + r.IntN(4) {
			var stored, whole []ListState
			for _, kind := range []ListKind{EvenSplit, UnionList, BroadcastMap, RawParts} {
				a := ListState{Name: string(kind), Kind: kind}
				b := a
				for range r.IntN(4) {
					name := fmt.Sprint(len(contents))
					for i := range 1 + r.IntN(4) {
						contents[name] = append(contents[name], fmt.Append(nil, name, "/", i))
					}
					a.Files = append(a.Files, ListFile{name, len(contents[name])})
					b.Items = append(b.Items, contents[name]...)
				}
				stored, whole = append(stored, []ListState{a, a, b}[r.IntN(3)]), append(whole, b)
			}
			op.Subtasks, inline = append(op.Subtasks, Subtask{Unkeyed: Unkeyed{Lists: stored}}), append(inline, whole)
		}
		want := Redistribute(inline, 1+r.IntN(16))
		for i, shares := range op.ListShares(len(want)) {
			for j, share := range shares {
				got, err := share.Resolve(func(file string) [][]byte { return contents[file] })
				if err != nil || !reflect.DeepEqual(got, want[i][j]) || len(share.Files()) > len(got.Items) {
					t.Fatalf("seed %d: got %q from %v, want %q; error %v", seed, got.Items, share.Files(), want[i][j].Items, err)
				}
			}
		}
	}
}

func TestListWriterWritesOnlyNewContent(t *testing.T) {
	blobs, w := mem.New(), ListWriter{Incremental: true}
	var subtasks []*Uploads
	for i := range 2 {
		subtasks = append(subtasks, NewUploads(Writer{Lineage: "l", Attempt: 1, Stage: "s", Subtask: i}, nil))
	}
	full, a, b := make([]byte, listFileBytes), []byte("a"), []byte("b")
	for i, step := range []struct {
		name               string
		items              [2][][]byte
		savepoint, aborted bool
		written            int
	}{
		{name: "small", items: [2][][]byte{{a}, {b}}},
		{name: "equal", items: [2][][]byte{{full}, {full}}, aborted: true, written: 1},
		{name: "after an abort", items: [2][][]byte{{full}, {full}}, written: 1},
		{name: "different additions", items: [2][][]byte{{full, a, {}}, {full, b}}, written: 2},
		{name: "savepoint", items: [2][][]byte{{full}, {full}}, savepoint: true, written: 1},
		{name: "unchanged", items: [2][][]byte{{full, a, {}}, {full, b}}},
	} {
		id, written := int64(i+1), 0
		for s, uploads := range subtasks {
			up := uploads.Begin(id, blobs, CheckpointDir("job", id), !step.savepoint)
			lists, err := w.Put(t.Context(), up, []ListState{{Items: step.items[s]}})
			check(t, err)
			up.Done()
			if !step.aborted {
				uploads.Complete(id)
			}
			written += len(up.written)
			m := Metadata{Operators: []Operator{{Subtasks: []Subtask{{
				Unkeyed: Unkeyed{Lists: lists},
			}}}}, Files: up.Files()}
			check(t, m.check())
			check(t, m.LoadLists(t.Context(), blobs, up.dir))
			if !slices.EqualFunc(lists[0].Items, step.items[s], bytes.Equal) || step.savepoint && m.SharedBytes() > 0 {
				t.Errorf("%s: subtask %d has other items, or the wrong files %v", step.name, s, m.Files)
			}
		}
		if written != step.written {
			t.Errorf("%s: %d files were written, want %d", step.name, written, step.written)
		}
	}
}

func TestInvalidReferencesToListFiles(t *testing.T) {
	blobs, f := mem.New(), new(listDigests).describe(1, [][]byte{[]byte("abc")})
	f.Name = "list"
	check(t, blobs.PutIfAbsent(t.Context(), f.Name, []byte("\x03abc")))
	for _, l := range []ListState{
		{Files: []ListFile{{"none", 1}}}, {Files: []ListFile{{"data", 1}}}, {Files: []ListFile{{"list", -1}}},
		{Files: []ListFile{{"list", 2}}}, {Files: []ListFile{{"list", 5}}},
		{Files: []ListFile{{"list", 1}}, Items: [][]byte{{}}},
	} {
		m := Metadata{Operators: []Operator{{Subtasks: []Subtask{{Unkeyed: Unkeyed{Lists: []ListState{l}}}}}}}
		m.Files = []File{f, {Name: "data", Size: 9}}
		err := m.check()
		if err == nil {
			err = m.LoadLists(t.Context(), blobs, "")
		}
		if !errors.Is(err, ErrMalformed) {
			t.Errorf("%+v: %v", l, err)
		}
	}
}

func TestEqualByteFieldsShareTheirBytes(t *testing.T) {
	blobs, a, b := mem.New(), make([]byte, maxInline+1), make([]byte, maxInline+2)
	m := &Metadata{Operators: []Operator{{Subtasks: []Subtask{{
		Unkeyed: Unkeyed{Lists: []ListState{{Items: [][]byte{a, b, a, b}}}},
	}}}}}
	check(t, Store(t.Context(), blobs, "s", m))
	got, err := Load(t.Context(), blobs, "s")
	check(t, err)
	if _, blob := moveOut(m); len(blob) != len(a)+len(b) || !reflect.DeepEqual(got.Operators, m.Operators) {
		t.Errorf("the blob has %d bytes, or the items have changed", len(blob))
	}
}

func FuzzListFile(f *testing.F) {
	f.Add([]byte("\x03abc\x00\x01d"))
	f.Add([]byte("\xff\xff\x03a"))
	f.Fuzz(func(t *testing.T, content []byte) {
		items, err := parseItems(content)
		if errors.Is(err, ErrMalformed) {
			return
		}
		var out bytes.Buffer
		check(t, errors.Join(err, writeItems(&out, items)))
		if again, err := parseItems(out.Bytes()); err != nil || !slices.EqualFunc(again, items, bytes.Equal) {
			t.Errorf("%q became %q, %v", items, again, err)
		}
	})
}
