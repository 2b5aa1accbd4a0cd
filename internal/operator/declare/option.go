package declare

import (
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/state"
)

// Option is a stream.Option. The zero value stands for nil.
type Option struct {
	// An option without a Name has a Setting as its Value. An option with a Name is a mistake unless the
	// operator takes it.
	//
	// Name is the function that has created the option, and Owners describes the operators that accept it,
	// to complete the sentence "NAME is an option of OWNERS".
	Name, Owners string
	Value        any
	// Neutral is true if the value has no effect, so that every operator accepts it.
	Neutral bool
}

// Setting is the value of an option that every operator accepts.
type Setting func(*Call)

// Side is a side output.
type Side struct {
	Tag     string
	Records *erased.Type
}

// Take removes the options with a name and returns the value of the last one.
func (c *Call) Take(name string) (value any, ok bool) {
	o, ok := c.take(name)
	return o.Value, ok
}

// TakeFlag removes the options with a name, and reports whether one is in effect.
func (c *Call) TakeFlag(name string) bool {
	o, ok := c.take(name)
	return ok && !o.Neutral
}

// TakeLateness takes stream.AllowedLateness.
func (c *Call) TakeLateness() time.Duration {
	v, _ := c.Take("AllowedLateness")
	d, _ := v.(time.Duration)
	return d
}

// LatenessMillis checks and describes a result of TakeLateness, and returns it in milliseconds.
func (c *Call) LatenessMillis(d time.Duration) int64 {
	if d < 0 {
		c.Failf("the allowed lateness %v must not be negative", d)
	} else if d > 0 {
		c.Describe("allowed lateness", d)
	}
	return c.Millis("the allowed lateness", d)
}

// TakeMigrations takes the options stream.MigrateAccumulator.
func (c *Call) TakeMigrations() (opts []state.Option) {
	for _, o := range c.takeIf(func(o Option) bool { return o.Name == "MigrateAccumulator" }) {
		opts = append(opts, o.Value.(state.Option))
	}
	return opts
}

// LoadValuesFirst declares a lookup, which reads its second input first if the job allows that.
func (c *Call) LoadValuesFirst() {
	c.Load = graph.LoadSecondFirst
	c.LoadIsOptional = true
}

// TakeLoadFirst applies stream.LoadFirst.
func (c *Call) TakeLoadFirst() {
	if c.TakeFlag("LoadFirst") {
		c.Load = graph.LoadSecondFirst
		c.LoadIsOptional = false
	}
}

func (c *Call) take(name string) (last Option, ok bool) {
	for _, last = range c.takeIf(func(o Option) bool { return o.Name == name }) {
		ok = true
	}
	return last, ok
}

// takeIf removes the options that match and returns them in the order given.
func (c *Call) takeIf(match func(Option) bool) (taken []Option) {
	c.options = slices.DeleteFunc(c.options, func(o Option) bool {
		if !match(o) {
			return false
		}
		taken = append(taken, o)
		return true
	})
	return taken
}

// untaken returns an error for each option that the operator has not taken, unless its last value is neutral.
func (c *Call) untaken() (errs []error) {
	for i, o := range c.options {
		if !slices.ContainsFunc(c.options[i:], func(later Option) bool { return later.Name == o.Name && later.Neutral }) {
			errs = append(errs, fmt.Errorf("%s: %s is an option of %s; it does not apply to this %s", c.Site, o.Name, o.Owners, c.Kind))
		}
	}
	return errs
}

// Predicate is a func(T) bool of the user.
type Predicate struct {
	Given any
	Holds func(v erased.Ref) bool
}

// TakeDeleteWhen takes stream.DeleteWhen for the records of an input, and returns its function or nil. stream
// names the input in a message.
func (c *Call) TakeDeleteWhen(input int, stream string) func(erased.Ref) bool {
	v, ok := c.Take("DeleteWhen")
	if !ok {
		return nil
	}
	p := v.(Predicate)
	if f, records := reflect.ValueOf(p.Given), c.In[input].Records; f.Type().In(0) != records.Reflect {
		c.Failf("the function of DeleteWhen has the type %T, but %s has the type %v", p.Given, stream, records)
	} else {
		c.Require(!f.IsNil(), "the function of DeleteWhen")
	}
	return p.Holds
}
