package config

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Value is the effective value of an option.
type Value struct {
	*Option
	// Text is the canonical text, "" if the option is not set. For a secret it is
	// a placeholder.
	Text   string
	Origin Origin

	parsed any
}

// Display returns the value for display. For an unset option it returns DefaultText in parentheses.
func (v Value) Display() string {
	if v.Text == "" && v.DefaultText != "" {
		return "(" + v.DefaultText + ")"
	}
	return v.Text
}

// Set holds the effective values of all options. It is filled layer by layer, and each layer
// overrides the earlier ones. A Set must not be modified concurrently with any other use.
type Set struct {
	values map[string]Value
	// options are those of the table for a job with these ids.
	options []*Option
	ids     []string
	// current, old and variables map current keys, deprecated keys and environment variables to
	// options.
	current, old, variables map[string]*Option
	// names are the current names in order, followed by the old ones.
	names    []string
	warnings []string
	// emptyVariables are the options whose variables are set to "".
	emptyVariables []*Option
}

// New returns a Set in which every option has its default. ids are those of the job's sources,
// operators and sinks. A tool that reads a job's configuration passes none, and so ignores their keys.
func New(ids ...string) *Set {
	s := &Set{values: map[string]Value{}, current: map[string]*Option{}, old: map[string]*Option{}, variables: map[string]*Option{}}
	s.ids, s.options = ids, optionsFor(ids)
	for _, o := range s.options {
		s.values[o.Key], s.current[o.Key], s.variables[Env(o.Key)] = defaultValue(o, Origin{Layer: Default}), o, o
		for _, old := range o.Old {
			s.old[old], s.variables[Env(old)] = o, o
		}
	}
	s.names = append(slices.Sorted(maps.Keys(s.current)), slices.Sorted(maps.Keys(s.old))...)
	return s
}

func defaultValue(o *Option, origin Origin) Value {
	v := Value{Option: o, Origin: origin}
	if o.Default != "" {
		v.parsed, _ = o.Kind.parse(o.Default)
		v.Text = format(v.parsed)
	}
	return v
}

// Entry is one setting of a layer.
type Entry struct {
	Key, Text string
	// Where is the location within the layer; see Origin.
	Where string
}

// Apply sets the options of one layer. Its error lists the unknown or removed keys and invalid values, up to
// 20 of them. Within a layer, a current key takes precedence over a deprecated key.
func (s *Set) Apply(l Layer, entries []Entry) error {
	var errs []error
	renamed := map[string]Entry{}
	for _, e := range entries {
		origin := Origin{l, e.Where}
		o := s.current[e.Key]
		if o == nil {
			if o = s.old[e.Key]; o == nil {
				errs = append(errs, s.unknown(origin, e.Key))
				continue
			}
			s.warnf("%s: %s is the old name of %s; use the new name", origin, e.Key, o.Key)
			renamed[o.Key] = e
			continue
		}
		errs = append(errs, s.put(o, e, origin))
	}
	for _, key := range slices.Sorted(maps.Keys(renamed)) {
		if v, e := s.values[key], renamed[key]; v.Origin.Layer != l {
			errs = append(errs, s.put(v.Option, e, Origin{l, e.Where}))
		}
	}
	return joinFirst(errs)
}

// joinFirst joins the first 20 non-nil errors and counts the rest.
func joinFirst(errs []error) error {
	const most = 20
	if errs = slices.DeleteFunc(errs, func(err error) bool { return err == nil }); len(errs) > most {
		errs = append(errs[:most], fmt.Errorf("and %d more problems", len(errs)-most))
	}
	return errors.Join(errs...)
}

func (s *Set) put(o *Option, e Entry, origin Origin) error {
	text := strings.TrimSpace(e.Text)
	if special := o.special(text); special != nil {
		if special.Note != "" {
			s.warnf("%s: %s = %s: %s", origin, e.Key, text, special.Note)
		}
		if text = special.Means; text == "" {
			s.values[o.Key] = defaultValue(o, origin)
			return nil
		}
	}
	parsed, err := o.Kind.parse(text)
	if err != nil {
		return &BadValue{Key: e.Key, Value: o.Kind.shown(e.Text), Allowed: o.Kind.Allowed, Origin: origin}
	}
	s.values[o.Key] = Value{Option: o, Text: o.Kind.shown(format(parsed)), Origin: origin, parsed: parsed}
	return nil
}

func (s *Set) warnf(format string, args ...any) {
	s.warnings = append(s.warnings, fmt.Sprintf(format, args...))
}

// UnknownKey is the error for a key that is not an option.
type UnknownKey struct {
	Key string
	// Nearest is the key that was probably intended, or "".
	Nearest string
	Origin  Origin
}

func (e *UnknownKey) Error() string {
	s := fmt.Sprintf("%s: unknown key %q", e.Origin, e.Key)
	if counterpart, ok := counterparts[e.Key]; ok {
		return s + ": remove this key of Flink; " + counterpart
	}
	if e.Nearest != "" {
		return s + fmt.Sprintf(": did you mean %q?", e.Nearest)
	}
	return s + `; "help options" lists all keys`
}

func (s *Set) unknown(origin Origin, key string) error {
	if err := removedKeyError(origin, key); err != nil {
		return err
	}
	if matches, err := s.unknownID(origin, key, func(key string) string { return key }); matches {
		return err
	}
	if isLocalRecoveryKey(key) {
		return &UnknownKey{Key: key, Nearest: LocalCopyDir, Origin: origin}
	}
	return &UnknownKey{Key: key, Nearest: nearest(key, s.names), Origin: origin}
}

// Environ applies the variables in environ ("NAME=value") that begin with WEIR_. An unknown
// variable that resembles an option is an error. Other unknown variables may belong to another
// program, so they only cause a warning. Variables with empty values are ignored,
// except by CheckHTTP. The variable of a removed key is an error.
func (s *Set) Environ(environ []string) error {
	var entries []Entry
	var errs []error
	names := slices.Sorted(maps.Keys(s.variables))
	for _, kv := range environ {
		name, text, _ := strings.Cut(kv, "=")
		o := s.variables[name]
		if o != nil && text == "" {
			s.emptyVariables = append(s.emptyVariables, o)
		}
		if !strings.HasPrefix(name, "WEIR_") || text == "" {
			continue
		}
		if o != nil {
			entries = append(entries, Entry{Key: spelling(o, name), Text: text, Where: name})
			errs = append(errs, s.checkVariable(o))
			continue
		}
		if key := removedKeyOf(name); key != "" {
			errs = append(errs, removedKeyError(Origin{Environment, name}, key))
			continue
		}
		if matches, err := s.unknownID(Origin{Environment, name}, name, Env); matches {
			errs = append(errs, err)
			continue
		}
		if near := nearest(name, names); near == "" {
			s.warnf("environment: variable %s is not an option and is ignored", name)
		} else {
			errs = append(errs, fmt.Errorf("environment: unknown variable %s: did you mean %s?", name, near))
		}
	}
	return errors.Join(append(errs, s.Apply(Environment, entries))...)
}

// spelling returns the current or deprecated key of o that corresponds to the variable.
func spelling(o *Option, variable string) string {
	for _, old := range o.Old {
		if Env(old) == variable {
			return old
		}
	}
	return o.Key
}

// Resolve computes the values that depend on several options. Call it once, after the last layer.
func (s *Set) Resolve() {
	s.resolveBackend()
	s.resolveStorage()
	if !s.IsSet(RestartType) {
		strategy := RestartNone
		if s.IsSet(CheckpointInterval) {
			strategy = RestartExponential
		}
		s.replace(RestartType, strategy, Origin{Layer: Default})
	}
}

// resolveBackend translates Flink's backend names to Weir's.
func (s *Set) resolveBackend() {
	b := s.values[StateBackend]
	name := LSM
	switch b.Text {
	case backendMemory:
		s.warnf("%s: state backend memory means heap with snapshots in memory, which are lost when the process exits", b.Origin)
		name = Heap
		if !s.IsSet(CheckpointDir) {
			s.replace(CheckpointDir, MemoryDir, b.Origin)
		}
	case backendFilesystem, backendHashMap:
		name = Heap
	case backendRocksDB:
	default:
		return
	}
	s.replace(StateBackend, name, b.Origin)
}

// SetDefault sets a default that is computed at startup. It does nothing if the option already has
// a value.
func (s *Set) SetDefault(key, text string) error {
	if s.IsSet(key) {
		return nil
	}
	return s.put(s.current[key], Entry{Key: key, Text: text}, Origin{Layer: Default})
}

func (s *Set) replace(key, text string, origin Origin) {
	s.values[key] = Value{Option: s.current[key], Text: text, Origin: origin, parsed: text}
}

// IsSet reports whether the option has a value, which may be its default.
func (s *Set) IsSet(key string) bool { return s.values[key].parsed != nil }

// Value returns the effective value of a key of the table.
func (s *Set) Value(key string) Value { return s.values[key] }

// Values returns all effective values in the order of the table. It omits the options of an id that
// are not set.
func (s *Set) Values() []Value {
	out := make([]Value, 0, len(options))
	for _, o := range s.options {
		if o.Template == "" || s.IsSet(o.Key) {
			out = append(out, s.values[o.Key])
		}
	}
	return out
}

// Warnings returns messages about settings that were accepted but should be changed.
func (s *Set) Warnings() []string { return s.warnings }

// Get returns the value of an option, or the zero T if it is not set. T must match the option's
// Kind: time.Duration, int, int64 (for sizes), float64, bool or string.
func Get[T any](s *Set, key string) T {
	v, _ := s.values[key].parsed.(T)
	return v
}
