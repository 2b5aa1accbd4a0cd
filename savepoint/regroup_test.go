//go:build long

package savepoint_test

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/savepoint"
)

// regrouped returns a verified copy of s without keyed raw state. Verify checks the group and the order of each key.
func regrouped(t *testing.T, s *savepoint.Snapshot, groups int) *savepoint.Snapshot {
	t.Helper()
	w := savepoint.From(s)
	check(t, w.SetMaxParallelism(groups))
	for _, op := range s.Operators() {
		for _, st := range op.States {
			if st.Kind == savepoint.KeyedRaw {
				check(t, w.DropState(op.ID, st.Name))
			}
		}
	}
	result := written(t, w)
	for _, op := range result.Operators() {
		if op.KeyFormat != nil && op.MaxParallelism != groups {
			t.Errorf("operator %q has %d key groups, want %d", op.ID, op.MaxParallelism, groups)
		}
	}
	return result
}

// entriesWithoutGroups returns all entries except for keyed raw state, sorted.
func entriesWithoutGroups(t *testing.T, s *savepoint.Snapshot) (all []string) {
	for _, op := range s.Operators() {
		for _, st := range op.States {
			if st.Kind == savepoint.KeyedRaw {
				continue
			}
			for e, err := range s.Entries(t.Context(), op.ID, st.Name) {
				check(t, err)
				if st.Kind == savepoint.Map {
					e.Index = 0
				}
				e.Group = 0
				all = append(all, fmt.Sprint(op.ID, st.Name, e))
			}
		}
	}
	slices.Sort(all)
	return all
}

func wantSameEntries(t *testing.T, a, b *savepoint.Snapshot) {
	t.Helper()
	if want, got := entriesWithoutGroups(t, a), entriesWithoutGroups(t, b); !slices.Equal(got, want) {
		t.Errorf("%d entries of %s have become %d, or others", len(want), a.Path(), len(got))
	}
}

func TestRegroupingKeepsEachKindOfState(t *testing.T) {
	s := bootstrapped(t, 200)
	for _, groups := range []int{1, 7, 16, 64, 1000} {
		wantSameEntries(t, s, regrouped(t, s, groups))
	}
}

// A list of 4 MB arrives in pieces, and exceeds the memory of the sorter.
func TestRegroupingSortsOnDisk(t *testing.T) {
	w := savepoint.New("test", 2)
	check(t, savepoint.Bootstrap(w, "profiles", newProfile, func(keys *savepoint.Keys[string], p *profile) error {
		keys.Select("user-3")
		for i := range 1000 {
			check(t, p.visits.Add(visit{fmt.Sprintf("%4000d", i), day}))
		}
		return fill(20)(keys, p)
	}))
	s, temp := written(t, w), t.TempDir()
	t.Setenv("TMPDIR", temp)
	wantSameEntries(t, s, regrouped(t, s, 5))
	if left, err := os.ReadDir(temp); err != nil || len(left) > 0 {
		t.Errorf("temporary files are left: %v, %v", left, err)
	}
}

// The checked-in snapshots have windows, joins, patterns and tables, in all formats of both backends.
func TestRegroupingKeepsTheEntriesOfCheckedInSnapshots(t *testing.T) {
	t.Parallel()
	found := 0
	for _, root := range []string{"testdata", "../internal/host/local/testdata", "../internal/operator", "../internal/tests"} {
		check(t, filepath.WalkDir(root, func(name string, _ fs.DirEntry, err error) error {
			if err == nil && strings.Contains(name, "testdata") && filepath.Base(name) == "_metadata" {
				found++
				t.Run(filepath.Dir(name), func(t *testing.T) {
					s, err := savepoint.Open(t.Context(), name)
					check(t, err)
					groups := 11
					for _, op := range s.Operators() {
						groups = max(groups, op.Parallelism)
					}
					wantSameEntries(t, s, regrouped(t, s, groups))
				})
			}
			return err
		}))
	}
	if found < 70 {
		t.Errorf("found only %d snapshots", found)
	}
}

func TestRegroupingRefusals(t *testing.T) {
	s := bootstrapped(t, 3)
	for _, n := range []int{-1, 0, 32769} {
		expect.Error(t, savepoint.From(s).SetMaxParallelism(n), "between 1 and 32768")
	}
	edited, added := savepoint.From(s), savepoint.New("test", 0)
	check(t, savepoint.Edit(edited, "profiles", newProfile, func(string, *profile) error { return nil }))
	check(t, savepoint.Bootstrap(added, "profiles", newProfile, fill(1)))
	wide, err := savepoint.Open(t.Context(), "../internal/host/local/testdata/golden/data2-metadata4/heap/chk-1")
	check(t, err)
	for reason, w := range map[string]*savepoint.Writer{
		`"sketch" is keyed raw state`: savepoint.From(s),
		"also edited":                 edited,
		"before Bootstrap":            added,
		"stored with 9 subtasks":      savepoint.From(wide),
	} {
		dir := t.TempDir()
		check(t, w.SetMaxParallelism(8))
		expect.Error(t, w.Write(t.Context(), dir), "cannot get the max parallelism 8", reason)
		if left, _ := os.ReadDir(dir); len(left) > 0 {
			t.Errorf("%s: files are left: %v", reason, left)
		}
	}
}
