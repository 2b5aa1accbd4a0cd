package foldtree

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// sortedKeys has rows that consist of their keys. Its aggregate is their concatenation.
type sortedKeys [][]byte

func (*sortedKeys) Compare(a, b []byte) int             { return bytes.Compare(a, b) }
func (*sortedKeys) Merge(accs [][]byte) ([]byte, error) { return slices.Concat(accs...), nil }

func (s *sortedKeys) Fold(from, to []byte, leaf func(first, acc []byte) error) error {
	begin, _ := slices.BinarySearchFunc(*s, from, bytes.Compare)
	end, _ := slices.BinarySearchFunc(*s, to, bytes.Compare)
	if to == nil {
		end = len(*s)
	}
	for run := range slices.Chunk((*s)[begin:end], 2) {
		if err := leaf(run[0], slices.Concat(run...)); err != nil {
			return err
		}
	}
	return nil
}

type nodeMap map[int64][]byte

func (m nodeMap) Get(id int64) ([]byte, bool, error) { return m[id], m[id] != nil, nil }
func (m nodeMap) Put(id int64, node []byte) error    { m[id] = slices.Clone(node); return nil }
func (m nodeMap) Remove(id int64) error              { delete(m, id); return nil }

func TestUpdatesEqualAFoldOfAllRows(t *testing.T) {
	for seed := range uint64(6) {
		r := rand.New(rand.NewPCG(seed, 0))
		rows := sortedKeys{}
		nodes := nodeMap{}
		u := Updater{Rows: &rows, Nodes: nodes}
		var root Root
		var highest int64
		for step := 0; step < 200 || len(rows) > 0; step++ {
			var changed [][]byte
			first, inserts := r.IntN(3300)-300, step < 200 && r.IntN(3) > 0
			for i := range 1 + r.IntN(1+r.IntN(300)) {
				key := fmt.Appendf(nil, "%04d", min(max(first+i*(1+step%3), 0), 2999))
				if at, found := slices.BinarySearchFunc(rows, key, bytes.Compare); inserts && !found {
					rows = slices.Insert(rows, at, key)
				} else if !inserts && found {
					rows = slices.Delete(rows, at, at+1)
				}
				changed = append(changed, key)
			}
			r.Shuffle(len(changed), func(i, j int) { changed[i], changed[j] = changed[j], changed[i] })
			var acc []byte
			var err error
			for part := range slices.Chunk(changed, 50) { // The rows are ahead of all but the last update.
				if acc, _, err = u.Update(&root, part); err != nil {
					t.Fatal(err)
				}
			}
			highest = max(highest, root.Height)
			if !bytes.Equal(acc, slices.Concat(rows...)) {
				t.Fatalf("seed %d, step %d: the aggregate differs from the %d rows", seed, step, len(rows))
			}
		}
		if len(nodes) > 0 || highest < 3 || highest > 5 {
			t.Errorf("seed %d: %d nodes are left, and the height has reached %d", seed, len(nodes), highest)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(child{1, []byte("key"), []byte("accumulator")}.appendTo(nil))
	f.Fuzz(func(t *testing.T, node []byte) {
		children, err := decode(nil, node)
		var again []byte
		for _, c := range children {
			again = c.appendTo(again)
		}
		if err == nil && !bytes.Equal(again, node) {
			t.Errorf("%x is encoded again as %x", node, again)
		}
	})
}
