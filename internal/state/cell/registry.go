package cell

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// Registry collects the declarations of an operator. state.Registry is defined from it, so a pointer to one converts
// to a pointer to the other. Its fields must stay unexported, because they would be public there.
type Registry struct {
	operator string
	// declared is the registry of the constructor's first run. It is nil in that registry itself.
	declared *Registry
	cur      *entry.Cursor
	names    []string
	fields   []*entry.Field
	domains  []entry.Domain
	lists    []OperatorState
	raws     []*RawGroups
	// listFields has the description of each state in lists, but only in the constructor's first run.
	listFields []*entry.Field
	// types holds the types of the values that the constructor's first run has declared.
	types []*anycodec.Type
	// stored is the argument of SetStored.
	stored []snapshot.State
	// groups are the key groups of the subtask. maxParallelism is the total number of key groups,
	// or 0 before BindGroups.
	groups         keygroup.Range
	maxParallelism int
	// broadcast is true if broadcast state is declared. writable is true while it may be written.
	broadcast, writable bool
	errs                []error
}

// NewRegistry returns a registry that only records the declarations of an operator, so that they
// can be checked without running a job. Handles of keyed state that are declared in it return
// ErrNoKey.
func NewRegistry(operator string) *Registry {
	return &Registry{operator: operator, cur: new(entry.Cursor)}
}

// Bind returns a registry for a run of the constructor in a subtask. Its handles access the entry
// at cur once entry.Plan has laid out its Fields. Its Err also reports declarations that differ
// from those in r.
func (r *Registry) Bind(cur *entry.Cursor) *Registry {
	return &Registry{stored: r.stored, operator: r.operator, declared: r, cur: cur}
}

// shared returns the description of a type from the constructor's first run, whose codecs all subtasks share.
func (r *Registry) shared(typ *anycodec.Type) *anycodec.Type {
	if r.declared == nil {
		r.types = append(r.types, typ)
		return typ
	}
	for _, first := range r.declared.types {
		if first.Reflect == typ.Reflect {
			return first
		}
	}
	return typ
}

// Fields returns the keyed states in declaration order. It excludes timers; see TimerDomains.
func (r *Registry) Fields() []*entry.Field { return r.fields }

// Err returns all errors in the declarations, or nil if they are valid.
func (r *Registry) Err() error {
	errs := r.errs
	if n := len(r.fields) + len(r.domains); n > entry.MaxFields {
		errs = append(slices.Clip(errs), fmt.Errorf("operator %q: %d keyed states and time domains of timers; at most %d are possible", r.operator, n, entry.MaxFields))
	}
	if d := r.declared; d != nil {
		errs = append(slices.Clip(errs), d.compare(r)...)
	}
	return errors.Join(errs...)
}

// cell returns the common fields of a new keyed state.
func (r *Registry) cell(o Options) cell {
	o.TTL.cursor = r.cur
	return cell{Cursor: r.cur, TTL: o.TTL, migrations: o.Migrations}
}

// Declare adds a keyed state; init completes its field.
func (r *Registry) Declare(f *entry.Field, o Options, init func() error) {
	if !r.claimName(f.Name) {
		return
	}
	f.Lifetime, f.Sweep, f.Lenient = o.TTL.Millis, o.TTL.Sweep, o.TTL.Lenient
	f.EventTime = o.TTL.EventTime
	r.fields = append(r.fields, f)
	if err := init(); err != nil {
		r.Fail(f.Name, err)
	}
	if o.Err != nil {
		r.Fail(f.Name, o.Err)
	}
}

// claimName reserves a state name. If the name is invalid or taken, it records an error and returns
// false.
func (r *Registry) claimName(name string) bool {
	switch {
	case name == "":
		r.errs = append(r.errs, fmt.Errorf("operator %q: a state has no name", r.operator))
	case name == eventTimers || name == processingTimers:
		r.Fail(name, errors.New("the name is reserved for the engine's own timers; choose another"))
	case slices.Contains(r.names, name):
		r.Fail(name, errors.New("it is declared twice; names are unique within an operator"))
	default:
		r.names = append(r.names, name)
		return true
	}
	return false
}

// Fail records an error in the declaration of a state, which Err reports.
func (r *Registry) Fail(name string, err error) {
	r.errs = append(r.errs, fmt.Errorf("operator %q: state %q: %w", r.operator, name, err))
}

// compare returns how the declarations of a later run differ from r's.
func (r *Registry) compare(later *Registry) (errs []error) {
	was, is := r.descriptions(), later.descriptions()
	for i := range max(len(was), len(is)) {
		a, b := "nothing", "nothing"
		if i < len(was) {
			a = was[i]
		}
		if i < len(is) {
			b = is[i]
		}
		if a != b {
			errs = append(errs, fmt.Errorf("operator %q: its constructor declared %s when the job was built and %s in a subtask; "+
				"it must declare the same each time", r.operator, a, b))
		}
	}
	return errs
}

// descriptions returns a human-readable description of each declaration.
func (r *Registry) descriptions() (forms []string) {
	for _, s := range r.KeyedStates() {
		forms = append(forms, fmt.Sprintf("state %q, %s", s.Name, describe(s)))
	}
	for _, d := range r.domains {
		forms = append(forms, string(TimerKind(d)))
	}
	for _, l := range r.lists {
		s := l.Describe()
		forms = append(forms, fmt.Sprintf("state %q, %s", s.Name, describeList(s)))
	}
	return forms
}

// KeyedStates describes the keyed states, excluding timers.
func (r *Registry) KeyedStates() []snapshot.State {
	var states []snapshot.State
	for _, f := range r.fields {
		states = append(states, f.State())
	}
	return append(states, r.RawStates()...)
}

// Check returns an error unless the stored keyed states of the operator can be restored. Each must
// be declared with the same kind and a format to which it can be converted. Adding or removing a
// TTL is compatible.
func (r *Registry) Check(stored []snapshot.State) error {
	declared := declarations(r.fields)
	for _, d := range r.domains {
		k := string(TimerKind(d))
		declared[k] = declaration{state: snapshot.State{Name: k, Kind: k, Format: entry.TimerFormat}}
	}
	for _, s := range r.RawStates() {
		declared[s.Name] = declaration{state: s}
	}
	return checkStates(r.operator, declared, r.declaredAs, stored)
}

// Cursor returns the cursor that points to the entry of the current key.
func (r *Registry) Cursor() *entry.Cursor { return r.cur }
