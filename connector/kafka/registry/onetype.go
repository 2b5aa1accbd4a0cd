package registry

// This file keeps a codec of one type from reading records of another type whose fields happen to fit. The name of
// the Go type proves nothing, because producers name their records freely. So the first record of a source decides.

import (
	"fmt"
	"path"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/kafka/registry/internal/payload"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/jobcontext"
)

// recordType is the name of the records of a schema.
type recordType struct {
	// full is the name with its namespace. names has the name and its aliases without one.
	full  string
	names []string
	// isForeign is true for a branch of a union in which another branch has the name of the Go type.
	isForeign bool
}

// newRecordType returns nil if the name is empty.
func newRecordType(name string, aliases ...string) *recordType {
	if name == "" {
		return nil
	}
	r := &recordType{full: name}
	for _, full := range slices.Concat([]string{name}, aliases) {
		_, short := splitName(full)
		r.names = append(r.names, short)
	}
	return r
}

// matches reports whether a pattern of AcceptRecords matches the name.
func (r *recordType) matches(pattern string) bool {
	name := r.names[0]
	if strings.Contains(pattern, ".") {
		name = r.full
	}
	matched, _ := path.Match(pattern, name) // parseOptions has checked the pattern.
	return matched
}

// oneType holds the names that a codec of one type has read. A nil oneType accepts every record.
type oneType struct {
	goType reflect.Type
	// accepted has the patterns of AcceptRecords, or is nil. oneOf is the name of the codec of several types.
	accepted []string
	oneOf    string

	mu sync.Mutex
	// bySource has the names for each source, because a program may use one codec for several topics.
	bySource map[string][]string
}

// newOneType returns nil for a type such as a map, which is meant for any record, unless c names the records.
func newOneType(t reflect.Type, c config, oneOf string) *oneType {
	if pointee(t).Kind() != reflect.Struct && c.accepted == nil {
		return nil
	}
	return &oneType{goType: pointee(t), accepted: c.acceptedNames(), oneOf: oneOf, bySource: map[string][]string{}}
}

// oneTypeOf is newOneType for an encoding. It returns nil if the encoding checks names itself.
func oneTypeOf[T any](e payload.Encoding[T], c config) *oneType {
	if e.TypeName == nil {
		return nil
	}
	return newOneType(reflect.TypeFor[T](), c, "registry.JSONOneOf")
}

// check returns a fatal error unless the record has the type that the source reads. stored may be nil.
func (o *oneType) check(r *recordType, stored *jobcontext.RecordNames) error {
	switch {
	case slices.ContainsFunc(o.accepted, r.matches):
		return nil
	case o.accepted != nil:
		return o.refuse(r, "registry.AcceptRecords names only "+strings.Join(o.accepted, ", "))
	case r.isForeign:
		return o.refuse(r, "its union has another record with the name "+o.goType.Name())
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	known, ok := o.bySource[stored.Source()]
	if !ok {
		known = slices.Clone(stored.All()[o.goType.String()])
	}
	isKnown := func(name string) bool { return slices.Contains(known, name) }
	if len(known) > 0 && !slices.ContainsFunc(r.names, isKnown) {
		return o.refuse(r, "earlier records have the name "+printable.Excerpt(known[0]))
	}
	o.bySource[stored.Source()] = append(known, slices.DeleteFunc(slices.Clone(r.names), isKnown)...)
	stored.Add(o.goType.String(), r.names...)
	return nil
}

// refuse returns an error that no source skips, because the earlier records may have been the wrong ones.
func (o *oneType) refuse(r *recordType, reason string) error {
	return connector.Fatal(unavailable{fmt.Errorf("a record with the name %s is not read as %s: %s; "+
		"read different types with %s, or pass all names of one type to registry.AcceptRecords",
		printable.Excerpt(r.full), o.goType, reason, o.oneOf)})
}

// typeGuard applies a oneType for one subtask of a source, or for the callers without a context.
// A nil typeGuard accepts every record.
type typeGuard struct {
	*oneType
	stored *jobcontext.RecordNames
	// passed has each *recordType that was accepted, so that further records take no lock.
	passed sync.Map
}

func (o *oneType) guard(by caller) *typeGuard {
	if o == nil {
		return nil
	}
	stored := jobcontext.From(by.context()).RecordNames
	if by.ctx != nil && stored == nil { // A sink reads back its own log, whatever names it has given its records.
		return nil
	}
	return &typeGuard{oneType: o, stored: stored}
}

// admit is called for each record that was decoded. r is nil if the record has no name.
func (g *typeGuard) admit(r *recordType) error {
	if g == nil || r == nil {
		return nil
	}
	if _, ok := g.passed.Load(r); ok {
		return nil
	}
	err := g.check(r, g.stored)
	if err == nil {
		g.passed.Store(r, true)
	}
	return err
}
