package streamtest

import (
	"bytes"
	"fmt"
	"reflect"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/state"
)

// Inspections read state through the snapshot format. They freeze the operator's state, as a
// barrier does, and restore the requested entry into a temporary store. An inspection therefore
// changes nothing, for any kind of state, and sees exactly what a restored job would see.

// registryOf returns the declarations of a node's user function, or nil if it has none.
func registryOf(n *graph.Node) *cell.Registry {
	if f, ok := n.Body.(*operator.Factory); ok {
		return f.Registry()
	}
	return nil
}

// field finds a keyed state by its name, or by "operator/name".
func (c *core) field(step, name string) (*graph.Node, *entry.Field) {
	c.t.Helper()
	c.ensureRunning(step)
	var op *graph.Node
	var field *entry.Field
	var all, hits []string
	for _, n := range c.graph.Nodes {
		d := registryOf(n)
		if d == nil {
			continue
		}
		for _, f := range d.Fields() {
			full := n.ID + "/" + f.Name
			all = append(all, full)
			if f.Name == name || full == name {
				op, field, hits = n, f, append(hits, full)
			}
		}
	}
	switch {
	case len(hits) > 1:
		c.t.Fatalf("several operators declare a state %q: use one of %s", name, strings.Join(hits, ", "))
	case len(all) == 0:
		c.t.Fatalf("there is no state %q: no operator declares keyed state", name)
	case len(hits) == 0:
		c.t.Fatalf("there is no state %q; the declared states are %s", name, strings.Join(all, ", "))
	}
	return op, field
}

// keyed returns the keyed operator with the id name[0]. If name is empty, the pipeline must have
// exactly one keyed operator.
func (c *core) keyed(step string, name []string) *graph.Node {
	c.t.Helper()
	c.ensureRunning(step)
	var op *graph.Node
	var ids []string
	for _, n := range c.graph.Nodes {
		if n.Keyed {
			ids = append(ids, n.ID)
			if len(name) == 0 || n.ID == name[0] {
				op = n
			}
		}
	}
	switch {
	case len(ids) == 0:
		c.t.Fatalf("%s: no operator is keyed", step)
	case op == nil:
		c.t.Fatalf("%s: there is no keyed operator %q; the keyed operators are %s", step, name[0], strings.Join(ids, ", "))
	case len(ids) > 1 && len(name) == 0:
		c.t.Fatalf("%s: several operators are keyed: pass one of %s", step, strings.Join(ids, ", "))
	}
	return op
}

// frozen freezes a subtask's state, passes it to read, and releases it. It calls the function's
// codecs, but none of its hooks.
func (c *core) frozen(s local.Subtask, read func(stage.Part) error) {
	c.t.Helper()
	c.work(func() (err error) {
		var part stage.Part
		defer func() {
			if part.Keyed != nil {
				part.Keyed.Release()
			}
			if p := recover(); p != nil {
				err = fmt.Errorf("inspecting the state of operator %q: panic: %v\n%s", s.Context.Operator, p, debug.Stack())
			}
		}()
		if part, err = s.Operator.Snapshot(&stage.Barrier{}); err != nil {
			return err
		}
		return read(part)
	})
}

// section holds the encoded values of one state in one key group.
type section struct {
	state snapshot.State
	data  []byte
}

// sections is a stage.SectionWriter that keeps the sections of one state.
type sections struct {
	name string
	kept []section
}

// Section implements stage.SectionWriter.
func (s *sections) Section(st snapshot.State, _ int, data []byte) error {
	if st.Name == s.name {
		s.kept = append(s.kept, section{st, slices.Clone(data)})
	}
	return nil
}

// allGroups selects every key group of a subtask.
const allGroups = -1

// sections returns the sections of a state in a key group of a subtask.
func (c *core) sections(s local.Subtask, name string, group int) []section {
	c.t.Helper()
	found := sections{name: name}
	c.frozen(s, func(part stage.Part) error {
		groups := part.Keyed.Groups()
		if group != allGroups {
			groups = keygroup.Range{First: group, Last: group}
		}
		if err := part.Keyed.FlushDirty(false); err != nil {
			return err
		}
		for g := groups.First; g <= groups.Last; g++ {
			if err := part.Keyed.EncodeGroup(g, &found); err != nil {
				return err
			}
		}
		return nil
	})
	return found.kept
}

// sectionEntry is one entry of a section. key is the encoded key, and entry is the whole encoded
// entry, including the key.
type sectionEntry struct{ key, entry []byte }

// next returns the first entry of a section's data, and the remaining data.
func (c *core) next(data []byte, key codec.Format, st snapshot.State) (sectionEntry, []byte) {
	c.t.Helper()
	k, rest, err := snapshot.Item(data, key.Size)
	if err == nil {
		_, rest, err = snapshot.Item(rest, st.Format.Size)
	}
	if err != nil {
		c.t.Fatal(err)
	}
	return sectionEntry{k, data[:len(data)-len(rest)]}, rest
}

// keyEncoding returns the encoding of keys of type K. It fails the test if the operator's keys have
// a different format.
func keyEncoding[K comparable](c *core, op *graph.Node) keygroup.Encoding[K] {
	c.t.Helper()
	encoding, err := keygroup.NewEncoding[K]()
	if err != nil {
		c.t.Fatal(err)
	}
	var is codec.Format
	c.frozen(c.run.Subtasks(op.ID)[0], func(part stage.Part) error {
		is = part.Keyed.KeyFormat()
		return nil
	})
	if is != encoding.Format() {
		c.t.Fatalf("the keys of operator %q have the format %s; the test passed a key of type %v", op.ID, is.ID, reflect.TypeFor[K]())
	}
	return encoding
}

// keyState identifies one state of one key and holds its encoded content.
type keyState[K comparable] struct {
	c        *core
	operator string
	field    *entry.Field
	key      K
	hash     uint32
	group    int
	max      int
	// section contains only the key's entry. Its data is nil if the key has no value in this state.
	section
}

// find returns a key's entry in the state with the given name.
func find[K comparable](c *core, step, name string, key K) keyState[K] {
	c.t.Helper()
	op, field := c.field(step, name)
	return locate(c, op, field, key)
}

func locate[K comparable](c *core, op *graph.Node, field *entry.Field, key K) keyState[K] {
	c.t.Helper()
	encoding := keyEncoding[K](c, op)
	hasher, err := keygroup.NewHasher[K]()
	if err != nil {
		c.t.Fatal(err)
	}
	s := keyState[K]{c: c, operator: op.ID, field: field, key: key, hash: hasher.Hash(key)}
	subtasks := c.run.Subtasks(op.ID)
	s.max = subtasks[0].Context.MaxParallelism
	s.group = keygroup.Group(s.hash, s.max)
	owner := subtasks[keygroup.Subtask(s.group, len(subtasks), s.max)]
	wanted := encoding.Append(nil, key)
	for _, found := range c.sections(owner, field.Name, s.group) {
		for data := found.data; len(data) > 0; {
			var e sectionEntry
			if e, data = c.next(data, encoding.Format(), found.state); bytes.Equal(e.key, wanted) {
				s.section = section{found.state, e.entry}
			}
		}
	}
	return s
}

// types returns its arguments as a slice.
func types(named ...reflect.Type) []reflect.Type { return named }

// inspect declares a handle for the state, checks that its kind and formats match the operator's
// declaration, and passes the handle to read. read is not called if the key has no live value.
// named lists the Go types that the test asked for, for the failure message.
func inspect[K comparable, H any](s keyState[K], opts []state.Option, named []reflect.Type, declare func(*state.Registry, []state.Option) H, read func(H) error) {
	s.c.t.Helper()
	if s.field.Lifetime > 0 {
		var clock []state.TTLOption
		if s.field.EventTime {
			clock = append(clock, state.InEventTime)
		}
		opts = append(slices.Clip(opts), state.TTL(time.Duration(s.field.Lifetime)*time.Millisecond, clock...))
	}
	asked := state.NewRegistry(s.operator)
	(*cell.Registry)(asked).SetStored(s.field.State())
	declare(asked, opts)
	if err := asked.Err(); err != nil {
		s.c.t.Fatal(err)
	}
	if want, is := describeState((*cell.Registry)(asked).Fields()[0]), describeState(s.field); want != is {
		s.c.t.Fatalf("state %q of operator %q is declared as %s; the test asks for %s%s", s.field.Name, s.operator, is, want, goTypeHint(want, named))
	}
	if s.data == nil {
		return
	}
	cur := new(entry.Cursor)
	bound := (*state.Registry)((*cell.Registry)(asked).Bind(cur))
	handle := declare(bound, opts)
	s.open((*cell.Registry)(bound).Fields(), cur, func(store *heap.Store[K]) error {
		if !store.Lookup(s.key, s.hash) {
			return nil // it has expired
		}
		return read(handle)
	})
}

// describeState returns the kind and the formats of a state in human-readable form.
func describeState(f *entry.Field) string {
	name := func(f codec.Format) string { return strings.TrimSpace(f.ID + " " + f.Schema) }
	text := string(f.Kind)
	if f.Detail != "" {
		text += " " + f.Detail
	}
	if f.Key.ID != "" {
		return fmt.Sprintf("%s of %s to %s", text, name(f.Key), name(f.Format))
	}
	return fmt.Sprintf("%s of %s", text, name(f.Format))
}

// goTypeHint returns a message suffix that names the Go types, or "" if form already names them
// all. The names can differ: for example, int is stored as int64.
func goTypeHint(form string, named []reflect.Type) string {
	words := strings.Fields(form)
	if !slices.ContainsFunc(named, func(t reflect.Type) bool { return !slices.Contains(words, t.String()) }) {
		return ""
	}
	names := make([]string, len(named))
	for i, t := range named {
		names[i] = t.String()
	}
	return " (Go type " + strings.Join(names, " to ") + ")"
}

// open restores the key's entry into a temporary store and passes the store to read.
func (s keyState[K]) open(fields []*entry.Field, cur *entry.Cursor, read func(*heap.Store[K]) error) {
	s.c.t.Helper()
	cur.Event.Stop(entry.NoEventTime, entry.NoEventTime) // The section lacks what has expired at the watermark.
	pool := memory.NewPool(0)
	store, err := heap.New[K](heap.Options{
		Operator: s.operator, Fields: fields, Cursor: cur, MaxParallelism: s.max, Pool: pool,
		Range: keygroup.Range{First: s.group, Last: s.group}, Clock: func() int64 { return s.c.clock.millis },
	})
	if err == nil {
		if err = store.RestoreSection(s.group, s.state, 1, s.data); err == nil {
			err = read(store)
		}
		store.Close()
	}
	cerr := pool.Close()
	if err == nil {
		err = cerr
	}
	if err != nil {
		s.c.t.Fatal(err)
	}
}
