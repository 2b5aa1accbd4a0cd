package savepoint

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// sections checks the sections of one operator in a key group, and returns their total uncompressed
// size.
func (v *verifier) sections(sc *snapshot.Scanner, at string, g int, op *snapshot.Operator) (uint64, error) {
	defer sc.Close()
	type sectionID struct {
		state   string
		patches bool
	}
	seen := map[sectionID]bool{}
	for {
		h, err := sc.Next()
		if errors.Is(err, io.EOF) {
			return sc.Total(), nil
		}
		if err != nil {
			return 0, err
		}
		name := h.State.Name
		id := sectionID{name, h.State.Kind == snapshot.MapPatchKind}
		if seen[id] {
			v.reportf("%s: state %q appears twice", at, name)
		}
		seen[id] = true
		if h.State.Kind == snapshot.ChangedKeys || h.State.Kind == snapshot.AllKeys {
			if err := v.changedKeys(sc, g, op, h); err != nil {
				if !errors.Is(err, errEntry) {
					return 0, err
				}
				v.reportf("%s, changed keys: %v", at, err)
			}
			continue
		}
		if what := v.header(h, op); what != "" {
			v.reportf("%s, state %q: %s", at, name, what)
			continue
		}
		if err := v.entries(sc, g, op, h); err != nil {
			if !errors.Is(err, errEntry) {
				return 0, err
			}
			v.reportf("%s, state %q: %v", at, name, err)
		}
	}
}

// header compares a section's header with _metadata. It describes the mismatch, or returns "".
func (v *verifier) header(h snapshot.SectionHeader, op *snapshot.Operator) string {
	if h.Operator != op.ID {
		return fmt.Sprintf("the section belongs to operator %q", h.Operator)
	}
	i := slices.IndexFunc(op.States, func(s snapshot.State) bool { return s.Name == h.State.Name })
	if i < 0 {
		return "it is not listed in " + snapshot.MetadataName
	}
	listed := op.States[i]
	listed.ItemSize = 0
	if h.State.Kind == snapshot.MapPatchKind && listed.Kind == Map {
		listed.Kind = h.State.Kind
	}
	if op.KeyFormat == nil || h.KeyFormat != *op.KeyFormat || h.State != listed {
		return "its format differs from the format in " + snapshot.MetadataName
	}
	return ""
}

// canComputeGroups reports whether the key group of the operator's keys can be computed.
func (v *verifier) canComputeGroups(op *snapshot.Operator) bool {
	return keygroup.Check(1, op.MaxParallelism) == nil && v.s.meta.KeyHash == keygroup.HashName
}

// errEntry marks corrupt entries. The verifier skips the rest of their section and continues with
// the next section.
var errEntry = errors.New("entries")

// changedKeys checks the list of changed keys in a delta.
func (v *verifier) changedKeys(sc *snapshot.Scanner, g int, op *snapshot.Operator, h snapshot.SectionHeader) error {
	n, lastHash := 0, uint32(0)
	for ; ; n++ {
		key, err := sc.Item(h.KeyFormat.Size)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		hash := keygroup.HashEncoded(key)
		switch {
		case v.canComputeGroups(op) && keygroup.Group(hash, op.MaxParallelism) != g:
			return fmt.Errorf("%w: key %d belongs to key group %d", errEntry, n+1, keygroup.Group(hash, op.MaxParallelism))
		case n > 0 && (hash < lastHash || hash == lastHash && bytes.Compare(key, v.last) <= 0):
			return fmt.Errorf("%w: key %d is out of order or a duplicate", errEntry, n+1)
		}
		lastHash, v.last = hash, append(v.last[:0], key...)
	}
	if n != h.Count {
		return fmt.Errorf("%w: there are %d keys, the header says %d", errEntry, n, h.Count)
	}
	return nil
}

// entries checks the entries of a section.
func (v *verifier) entries(sc *snapshot.Scanner, g int, op *snapshot.Operator, h snapshot.SectionHeader) error {
	if h.State.Kind == snapshot.RawKind {
		if h.Count != 1 {
			return fmt.Errorf("%w: raw state has a count of %d instead of 1", errEntry, h.Count)
		}
		for sc.Left() > 0 {
			if _, err := sc.Item(min(sc.Left(), 1<<20)); err != nil {
				return err
			}
		}
		v.report.Entries++
		return nil
	}
	st, patches := h.State, h.State.Kind == snapshot.MapPatchKind
	if patches {
		st.Kind, v.patched[op] = Map, true
	}
	for _, s := range op.States {
		if s.Name == st.Name {
			st.ItemSize = s.ItemSize
		}
	}
	if !v.canComputeGroups(op) {
		return nil // already reported by operators; key groups cannot be computed
	}
	d := v.s.newEntryDecoder(op, st)
	n, lastHash := 0, uint32(0)
	for {
		key, err := sc.Item(h.KeyFormat.Size)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		v.key = append(v.key[:0], key...)
		hash := keygroup.HashEncoded(v.key)
		switch {
		case keygroup.Group(hash, op.MaxParallelism) != g:
			return fmt.Errorf("%w: entry %d: its key belongs to key group %d", errEntry, n+1, keygroup.Group(hash, op.MaxParallelism))
		case n > 0 && (hash < lastHash || hash == lastHash && bytes.Compare(v.key, v.last) <= 0):
			return fmt.Errorf("%w: entry %d is out of order or a duplicate", errEntry, n+1)
		}
		value, err := sc.Item(h.State.Format.Size)
		if errors.Is(err, io.EOF) {
			return fmt.Errorf("%w: entry %d has no value", errEntry, n+1)
		}
		if err != nil {
			return err
		}
		if patches {
			value, err = entriesOfPatch(st, value)
		}
		if err == nil {
			err = d.parts(st, value, func(part) bool { return true })
		}
		if err != nil {
			return fmt.Errorf("%w: entry %d: %w", errEntry, n+1, err)
		}
		lastHash = hash
		v.last = append(v.last[:0], v.key...)
		n++
		v.report.Entries++
	}
	if n != h.Count {
		return fmt.Errorf("%w: found %d, but the section header says %d", errEntry, n, h.Count)
	}
	return nil
}

// entriesOfPatch checks a patch and returns the entries that it puts, as an encoded map.
func entriesOfPatch(st snapshot.State, patch []byte) ([]byte, error) {
	m := snapshot.NewMapPatches(st.Key.Size, st.TTL)
	if err := m.Add(patch); err != nil {
		return nil, err
	}
	return m.Apply([]byte{0})
}
