package heap

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// memberLoader restores a member of a shared store. Unlike the loader of the core, it searches each key, because an
// earlier member may have inserted it.
type memberLoader struct {
	*core
	member *Member
	group  int
	// last is the state of the previous value, and encoded is the buffer of an entry.
	last    loadedState
	encoded []byte
}

// Loader returns the receiver of the member's stored state, which must be used during Act. onRestore is
// Options.OnRestore.
func (m *Member) Loader(onRestore func() error) snapshot.Loader {
	c := m.shared.core
	c.converters = nil // They are cached by the names of states, which members have in common.
	c.onRestore = onRestore
	return &memberLoader{core: c, member: m}
}

var errUndeclared = errors.New("the operator declares no such state")

// RestoreSection implements snapshot.Loader. A member has no raw state.
func (l *memberLoader) RestoreSection(_ int, st snapshot.State, _ int, _ []byte) error {
	return l.failed(&st, errUndeclared)
}

// BeginGroup implements snapshot.Loader.
func (l *memberLoader) BeginGroup(group, keys int, _ int64) error {
	l.Release()
	if !l.groups.Contains(group) {
		return fmt.Errorf("the subtask owns groups %v only", l.groups)
	}
	l.group, l.last = group, loadedState{}
	// The members have mostly the same keys, so the table is sized for the member with the most.
	g := group - l.groups.First
	if t := &l.tables[g]; uint32(keys) > t.limit {
		l.grow(g, uint32(keys)-t.used)
	}
	return nil
}

// RestoreValue implements snapshot.Loader.
func (l *memberLoader) RestoreValue(st *snapshot.State, key, value []byte) error {
	if err := l.selectState(st); err != nil {
		return l.failed(st, err)
	}
	l.encoded = snapshot.AppendItem(l.encoded[:0], l.keyBytes, key)
	l.encoded = snapshot.AppendItem(l.encoded, st.Format.Size, value)
	if _, err := l.restoreEntry(l.group, l.last.field, l.last.conv, l.encoded); err != nil {
		return l.failed(st, err)
	}
	return nil
}

// selectState sets l.last.
func (l *memberLoader) selectState(st *snapshot.State) error {
	if l.last.stored == st {
		return nil
	}
	fields := l.member.fields
	i := slices.IndexFunc(fields, func(f *entry.Field) bool { return f.Name == st.Name })
	if i < 0 {
		return errUndeclared
	}
	conv, err := l.converterOf(fields[i], *st)
	if err == nil {
		l.last = loadedState{st, fields[i], conv}
	}
	return err
}

func (l *memberLoader) failed(st *snapshot.State, err error) error {
	return fmt.Errorf("restore state %q of operator %q: %w", st.Name, l.member.operator, err)
}
