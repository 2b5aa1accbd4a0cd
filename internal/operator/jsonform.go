package operator

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/encoding/exact"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/state"
)

// A job learns its snapshot.JSONForm only from the snapshot that it restores, long after it is built. It is built in
// the exact form, and an operator whose state depends on the form gets a second factory for JSON.

// KeepExactForm exempts the operator from the form of the job, while the job is built.
func (f *Factory) KeepExactForm() { f.inJSON = func() *Factory { return f } }

// InJSON implements graph.JSONFormer. The result is a *Factory.
func (f *Factory) InJSON() any { return f.inJSON() }

// RegistryInJSON returns the declarations of the result of InJSON.
func (f *Factory) RegistryInJSON() *state.Registry { return f.inJSON().declared }

// declareInJSON declares the states again, unless the form cannot change them.
func (f *Factory) declareInJSON() *Factory {
	if !(*cell.Registry)(f.declared).DependsOnJSONForm() {
		return f
	}
	other := *f
	other.exact = f
	// A declaration that was valid in the exact form is valid in JSON. If a constructor declares something else this
	// time, the subtasks report that.
	_ = other.declareStates(snapshot.FormJSON)
	if f.evolution != nil {
		other.SetEvolution(*f.evolution)
	}
	return &other
}

// jsonStates returns the names of the states that hold JSON because of the form.
func (f *Factory) jsonStates() (names []string) {
	if f.exact == nil {
		return nil
	}
	for _, field := range f.states.all() {
		for _, other := range f.exact.states.all() {
			if field.Name == other.Name && field.Format != other.Format {
				names = append(names, field.Name)
			}
		}
	}
	return names
}

// DescribeJSON implements graph.JSONFormer.
func (f *Factory) DescribeJSON() string {
	var states []string
	for _, name := range f.inJSON().jsonStates() {
		states = append(states, "state "+strconv.Quote(name))
	}
	if states == nil {
		return ""
	}
	effects := "keeps these values as they are"
	if altered := exact.AlteredByJSON((*cell.Registry)(f.RegistryInJSON()).JSONTypes()...); altered != nil {
		effects = strings.Join(altered, ", ")
	}
	return fmt.Sprintf("operator %q stores %s as JSON, which %s", f.id, strings.Join(states, " and "), effects)
}
