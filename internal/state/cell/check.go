package cell

import (
	"errors"
	"fmt"
	"strings"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/base/newer"
	"github.com/weirstream/weir/internal/state/accschema"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// CheckFields returns an error unless the stored states of an operator can be restored into fields.
// Each stored state must be declared, with the same kind and a format to which it can be converted.
// The error lists all differences. Registry.Check does the same for a registry.
func CheckFields(operator string, fields []*entry.Field, stored []snapshot.State) error {
	return checkStates(operator, declarations(fields), func(string) (string, bool) { return "", false }, stored)
}

// Notes returns human-readable notes on a restore that CheckFields accepts, such as which struct
// fields are dropped and which are new.
func Notes(operator string, fields []*entry.Field, stored []snapshot.State) (notes []string) {
	declared := declarations(fields)
	for _, s := range stored {
		if d, ok := declared[s.Name]; ok {
			if c, err := d.conversion(s); err == nil {
				for _, n := range c.Notes {
					notes = append(notes, fmt.Sprintf("operator %q: state %q: %s", operator, s.Name, n.Text))
				}
			}
		}
	}
	return notes
}

// declaration is a declared keyed state. field is nil for states without a value format: raw state,
// and the timers of a registry.
type declaration struct {
	state snapshot.State
	field *entry.Field
}

func declarations(fields []*entry.Field) map[string]declaration {
	declared := make(map[string]declaration, len(fields))
	for _, f := range fields {
		declared[f.Name] = declaration{f.State(), f}
	}
	return declared
}

// conversion returns the conversion from the stored state to the declared state.
func (d declaration) conversion(stored snapshot.State) (entry.Conversion, error) {
	if d.isOlderThan(stored) {
		return entry.Conversion{}, entry.Refusal(newer.Errorf("it has the format %s version %d", stored.Format.ID, stored.Format.Version).Error())
	}
	if d.field != nil {
		return d.field.Conversion(stored)
	}
	if d.state.Kind != stored.Kind {
		return entry.Conversion{}, entry.ErrKind
	}
	return entry.Conversion{}, nil
}

// isOlderThan reports whether a state has a later format in a place where Weir chooses the format, and no
// conversion compares it: timers, raw state, and the bytes of an accumulator.
func (d declaration) isOlderThan(stored snapshot.State) bool {
	own := d.state.Format
	switch {
	case stored.Kind != d.state.Kind:
		return false
	case isTimers(stored.Kind) || stored.Kind == snapshot.RawKind:
		return stored.Format.ID != own.ID || stored.Format.Version > own.Version
	}
	return stored.Kind == string(entry.Aggregating) && stored.Format.ID == "bytes" && own.ID == "bytes" && stored.Format.Version > own.Version
}

// checkStates compares stored keyed states with the declared states. other describes a name that is
// declared as something other than keyed state.
func checkStates(operator string, declared map[string]declaration, other func(name string) (form string, ok bool), stored []snapshot.State) error {
	var errs []error
	for _, s := range stored {
		want, ok := declared[s.Name]
		form, cause := describe(want.state), entry.ErrKind
		if ok {
			if _, cause = want.conversion(s); cause == nil {
				continue
			}
		} else if form, ok = other(s.Name); !ok {
			errs = append(errs, undeclaredError(operator, s.Name, describe(s)))
			continue
		}
		errs = append(errs, changedError(operator, s.Name, describe(s), form, want.field, cause))
	}
	return errors.Join(errs...)
}

func undeclaredError(operator, name, stored string) error {
	return fmt.Errorf("operator %q: %w: state %q is stored as %s and no longer declared; declare it again, or drop it with --allow-non-restored-state",
		operator, ErrIncompatible, name, stored)
}

// changedError returns the error, with a remedy, for a state whose declaration is incompatible with
// the snapshot. f is the declaration, or nil.
func changedError(operator, name, stored, declared string, f *entry.Field, cause error) error {
	if _, ok := errors.AsType[entry.Refusal](cause); ok {
		return fmt.Errorf("operator %q: %w: state %q is stored as %s and declared as %s: %w", operator, ErrIncompatible, name, stored, declared, cause)
	}
	return fmt.Errorf("operator %q: %w: state %q is stored as %s and declared as %s: %w; %s",
		operator, ErrIncompatible, name, stored, declared, cause, remedy(f, cause))
}

// remedy names only the means that the operator of the state offers.
func remedy(f *entry.Field, cause error) string {
	const second = "declare the new type as a second state under another name, or restore with the old declaration"
	builtIn, migratable := f != nil && f.Migration != "", !errors.Is(cause, entry.ErrKind) && !errors.Is(cause, errMapKey)
	switch {
	case builtIn && migratable:
		return "convert it with " + f.Migration + ", " + change.Rebuild
	case builtIn:
		return change.Rebuild
	case migratable:
		return "convert it with state.Migrate, " + second
	}
	return second
}

func isTimers(kind string) bool { return kind == eventTimers || kind == processingTimers }

// describe returns a human-readable description of a state.
func describe(s snapshot.State) string {
	switch {
	case isTimers(s.Kind):
		return s.Kind
	case s.Kind == snapshot.RawKind:
		return "raw state of key groups"
	}
	text := s.Kind
	if s.Detail != "" {
		text += " " + s.Detail
	}
	if s.Key.ID != "" {
		return text + " of " + describeFormat(s.Key) + " to " + describeFormat(s.Format)
	}
	return text + " of " + describeFormat(s.Format)
}

// describeFormat describes the value type of a format. It mentions Avro explicitly, because the
// same type can also be stored without Avro.
func describeFormat(f codec.Format) string {
	if f.ID == "slices" { // the schema is that of the accumulators
		if entry.SliceFormat(f.Schema).ID != "bytes" {
			return f.Schema
		}
		f = entry.SliceFormat(f.Schema)
	}
	f, _ = accschema.ValueFormat(f)
	text := f.Describe()
	if f.ID == "avro" && !strings.HasPrefix(text, "avro") {
		return "avro " + text
	}
	return text
}
