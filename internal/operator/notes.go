package operator

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/encoding/exact"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/state/accschema"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/state"
)

// Evolution describes how a built-in operator handles a change of the job. docs/reference/changes.md lists
// the rules of each operator.
type Evolution struct {
	// Migration names the option that converts the stored types, such as "stream.MigrateRecords".
	Migration string
	// RecordStates names the states for which that option is stream.MigrateRecords, whatever Migration is.
	RecordStates []string
	// CompleteFrom returns the event time from which results do not depend on the records up to the
	// event time latest. It is nil if there is no such time.
	CompleteFrom func(latest int64) int64
	// Complete replaces the default sentence that states which results are complete. With
	// CompleteFrom, it has a %s for the time.
	Complete string
}

// The options that a refusal recommends.
const (
	MigrateRecords     = "stream.MigrateRecords"
	MigrateAccumulator = "stream.MigrateAccumulator"
)

// ErrOtherOperator refuses a state whose Detail the operator does not know.
const ErrOtherOperator entry.Refusal = "another kind of operator has stored it; " + change.Rebuild

// BoundedEvolution describes an operator whose results depend on the records of at most span
// milliseconds before them.
func BoundedEvolution(span int64) Evolution {
	return Evolution{Migration: MigrateRecords, CompleteFrom: func(latest int64) int64 { return Shift(latest, span+1) }}
}

// SetEvolution declares the operator as built-in, while the job is built.
func (f *Factory) SetEvolution(e Evolution) {
	f.evolution = &e
	for _, field := range f.states.all() {
		if f.evolutionOf(field) == nil {
			continue
		}
		field.Migration = e.Migration
		if slices.Contains(e.RecordStates, field.Name) {
			field.Migration = MigrateRecords
		}
	}
}

// evolutionOf returns nil for a state that a function of the user has declared.
func (f *Factory) evolutionOf(field *entry.Field) *Evolution {
	if f.states.BuiltIn != nil && !slices.Contains(f.states.BuiltIn, field) {
		return nil
	}
	return f.evolution
}

// all returns the keyed states and the operator states.
func (s States) all() []*entry.Field {
	if s.registry == nil {
		return s.fields
	}
	return slices.Concat(s.fields, s.registry.ListFields())
}

// JSONMembers implements stage.RestoreNoter.
func (f *Factory) JSONMembers() map[string][]string {
	members := map[string][]string{}
	for _, field := range f.states.all() {
		if paths := schema.JSONMembers(field.Format.ID, field.Type); paths != nil {
			members[field.Name] = paths
		}
	}
	return members
}

// Warnings names the parts of the stored types that may change, for graph.Graph.Warnings.
func (f *Factory) Warnings() (warnings []string) {
	for _, field := range f.states.all() {
		if field.Format.ID == "json" && field.Type != nil {
			warnings = append(warnings, exact.JSONWarnings(field.Type)...)
		}
	}
	return warnings
}

// HiddenFields returns the texts of graph.Graph.HiddenFields.
func (f *Factory) HiddenFields() (texts []string) {
	for _, field := range f.states.all() {
		format := field.Format
		if field.Kind == entry.Slices {
			format = entry.SliceFormat(format.Schema)
		}
		for _, stored := range append(accschema.RecordFormats(format.Schema), format) {
			texts = append(texts, exact.Warnings(stored.Schema)...)
		}
	}
	return texts
}

// RestoreNotes implements stage.RestoreNoter.
func (f *Factory) RestoreNotes(op *snapshot.Operator) (all []change.Note) {
	for _, field := range f.states.all() {
		evolution := f.evolutionOf(field)
		for _, n := range conversionNotes(op, field) {
			builtIn := evolution != nil || field.Kind == entry.Aggregating
			if n.Kind == change.Incomplete || (n.Kind == change.NewField && builtIn) {
				n = change.Incomplete.Notef("%s; %s", n.Text, completeness(evolution, op.Subtasks, n.Delay))
			}
			all = append(all, n.Kind.Notef("operator %q: state %q: %s", op.ID, field.Name, n.Text))
		}
	}
	return all
}

// NewFields implements stage.RestoreNoter.
func (f *Factory) NewFields(op *snapshot.Operator) (notes []change.Note) {
	for _, field := range f.states.all() {
		notes = append(notes, conversionNotes(op, field)...)
	}
	return slices.DeleteFunc(notes, func(n change.Note) bool { return n.Kind != change.NewField && n.Kind != change.Renamed })
}

// conversionNotes describes how the stored values of one state are converted.
func conversionNotes(op *snapshot.Operator, field *entry.Field) []change.Note {
	stored, ok := storedState(op, field.Name)
	if !ok {
		return nil
	}
	conv, err := field.Conversion(stored)
	if err != nil {
		return nil // CheckRestore reports the error.
	}
	return schema.AppendJSONNotes(conv.Notes, schema.JSONChange{
		From:   stored.Format.ID,
		To:     field.Format.ID,
		Form:   schema.FormOf(field.Format.Schema),
		Same:   entry.SameFormat(stored.Format, field.Format),
		Stored: op.JSONMembers[field.Name],
		Type:   field.Type,
	})
}

// NewBroadcastStates implements stage.RestoreNoter.
func (f *Factory) NewBroadcastStates(op *snapshot.Operator) []string {
	if f.states.registry == nil {
		return nil
	}
	names := f.states.registry.BroadcastNames()
	if op == nil {
		return names
	}
	return slices.DeleteFunc(names, func(name string) bool {
		_, stored := storedState(op, name)
		return stored
	})
}

// RestoreNotes describes how the stored states of an operator would be converted to the states of r.
func RestoreNotes(r *cell.Registry, op *snapshot.Operator) []change.Note {
	return (&Factory{states: RegistryStates((*state.Registry)(r))}).RestoreNotes(op)
}

// storedState returns a keyed state, or the formats of an operator state.
func storedState(op *snapshot.Operator, name string) (snapshot.State, bool) {
	if i := slices.IndexFunc(op.States, func(s snapshot.State) bool { return s.Name == name }); i >= 0 {
		return op.States[i], true
	}
	for _, sub := range op.Subtasks {
		for _, l := range sub.Lists {
			if l.Name == name {
				return snapshot.State{Name: name, Format: l.Format, Key: l.Key}, true
			}
		}
	}
	return snapshot.State{}, false
}

// Completeness implements stage.RestoreNoter.
func (f *Factory) Completeness(stored []snapshot.Subtask) string {
	return completeness(f.evolution, stored, 0)
}

func completeness(e *Evolution, stored []snapshot.Subtask, delay int64) string {
	e = cmp.Or(e, &Evolution{})
	if e.CompleteFrom == nil {
		return cmp.Or(e.Complete, "there is no event time from which all results are complete, because the state of a key has no end in event time")
	}
	latest, exact := snapshot.MaxEventTime(stored)
	switch {
	case latest == math.MinInt64 && exact:
		return "all results are complete, because the operator has not received a record yet"
	case latest == math.MinInt64:
		return "the event time from which results are complete is unknown, because the snapshot holds no event time"
	}
	text := fmt.Sprintf(cmp.Or(e.Complete, "results are complete from the event time %s"), humanize.EventTime(e.CompleteFrom(latest+delay)))
	if !exact {
		text += " (or later, if records were ahead of the watermark: the snapshot lacks the highest event time of this operator)"
	}
	return text
}

// Observe notes the event times of a batch. Only an operator that passes other times to BeginBatch
// must call it.
func (k *Keyed) Observe(times []int64) (latest int64) {
	latest = math.MinInt64
	for ; len(times) >= 4; times = times[4:] { // The inner comparisons do not wait for each other.
		latest = max(latest, max(max(times[0], times[1]), max(times[2], times[3])))
	}
	for _, t := range times {
		latest = max(latest, t)
	}
	k.maxEventTime = max(k.maxEventTime, latest)
	return latest
}

// storedMaxEventTime returns the value of snapshot.Subtask.MaxEventTime.
func (k *Keyed) storedMaxEventTime() *int64 {
	switch r := k.Context.Restore; {
	case r != nil && r.MaxEventTime != nil:
		return new(max(*r.MaxEventTime, k.maxEventTime))
	case r != nil && k.maxEventTime == math.MinInt64:
		return nil
	case r != nil && r.Watermark != nil && k.Watermark <= *r.Watermark: // The new records may all precede a restored one.
		return nil
	}
	return new(k.maxEventTime)
}

// ChangedDetail returns the Detail with which a state was restored, and whether the job declares
// another Detail. An operator whose timers depend on the Detail must then set them again.
func (k *Keyed) ChangedDetail(state string) (stored string, changed bool) {
	if k.Context.Restore == nil {
		return "", false
	}
	for _, s := range k.Context.Restore.States {
		if s.Name == state {
			return s.Detail, slices.ContainsFunc(k.states.fields, func(f *entry.Field) bool { return f.Name == state && f.Detail != s.Detail })
		}
	}
	return "", false
}
