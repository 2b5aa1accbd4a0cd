package declare

import (
	"cmp"
	"fmt"
	"reflect"
	"time"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/state/anycodec"
)

// Call is the declaration of one node.
type Call struct {
	*graph.Node
	Job *Job
	// In holds the first input, and the second if there is one.
	In []Input
	// Factory is set by Keyed and Unkeyed.
	Factory *operator.Factory

	// options holds the options that the operator has not taken yet, in the order given.
	options     []Option
	failureTags []FailureTag
	stored      map[reflect.Type]storedOptions
	failed      bool
}

// Begin starts the declaration of an operator with one or two inputs. It panics if an input is a zero Stream.
func Begin(id, kind string, opts []Option, inputs ...Input) *Call {
	c := &Call{Node: &graph.Node{ID: id, Kind: kind, Role: graph.Operator, Site: Site()}, Job: inputs[0].job}
	c.SetInputs(inputs...)
	for i, o := range opts {
		switch set, ok := o.Value.(Setting); {
		case ok:
			set(c)
		case o.Name != "":
			c.options = append(c.options, o)
		default:
			c.Job.Failf(c.Site, "option %d of the %s is nil", i+1, kind)
		}
	}
	if v, ok := c.Take("MaxBadRecordsPerHour"); ok {
		c.Failures.MaxPerHour = v.(int64)
		if c.Failures.MaxPerHour == 0 || c.Failures.MaxPerHour < -1 {
			c.Job.Failf(c.Site, "MaxBadRecordsPerHour(%d): the limit must be positive, or -1 for no limit", v)
		}
	}
	c.Job.calls = append(c.Job.calls, c)
	return c
}

// SetInputs replaces the inputs.
func (c *Call) SetInputs(inputs ...Input) {
	c.In, c.Inputs = inputs, nil
	for i, in := range inputs {
		in.job.refuseZero(c.Site)
		c.Inputs = append(c.Inputs, in.edges(i == 1)...)
	}
}

// Helper starts a further node of the same call, whose id and kind have a suffix.
func (c *Call) Helper(suffix string, inputs ...Input) *Call {
	h := Begin(c.ID+"-"+suffix, c.Kind+"-"+suffix, nil, inputs...)
	h.Parallelism = c.Parallelism
	h.Site = c.Site
	h.Failures = c.Failures
	h.Call, h.Version = c.CallID(), c.Version
	return h
}

// RecordCodec returns the codec that stream.RecordCodec gives a type, or nil.
func (c *Call) RecordCodec(records reflect.Type) *anycodec.Codec { return c.takeStored(records).codec }

// Describe adds a parameter of the operator to the plan of the job.
func (c *Call) Describe(name string, value any) {
	if c.Options == nil {
		c.Options = map[string]string{}
	}
	c.Options[name] = fmt.Sprint(value)
}

// Failf records a mistake, after the id of the operator.
func (c *Call) Failf(format string, args ...any) {
	c.failed = true
	c.Job.Failf(c.Site, "operator %q: %w", c.ID, fmt.Errorf(format, args...))
}

// Warnf records a build warning, after the id of the operator.
func (c *Call) Warnf(format string, args ...any) {
	c.Job.Warnf(c.Site, "operator %q: %s", c.ID, fmt.Sprintf(format, args...))
}

// Check records an error, unless it is nil.
func (c *Call) Check(err error) {
	if err != nil {
		c.Failf("%w", err)
	}
}

// Require records that an argument is nil, unless given is true.
func (c *Call) Require(given bool, argument string) {
	if !given {
		c.Failf("%s is nil", argument)
	}
}

// Valid reports whether Failf, Check and Require have found no mistake.
func (c *Call) Valid() bool { return !c.failed }

// Millis returns a parameter in milliseconds. A fraction is a mistake.
func (c *Call) Millis(what string, d time.Duration) int64 {
	if d%time.Millisecond != 0 {
		c.Failf("%s %v: it must be a whole number of milliseconds", what, d)
	}
	return d.Milliseconds()
}

// Keyed sets the factory of an operator that embeds operator.Keyed, and whose main output has the type out.
// Its keys are those of the first input.
func (c *Call) Keyed(out *erased.Type, newOperator func() operator.Stateful) {
	c.Node.Keyed = true
	c.KeyFunction = c.In[0].keyFunction
	c.setFactory(c.In[0].Keys, out, newOperator)
	if c.Factory.HasEventTimeTTL() {
		c.expireInEventTime()
	}
}

// Unkeyed is Keyed for an operator that embeds operator.Unkeyed.
func (c *Call) Unkeyed(out *erased.Type, newOperator func() operator.Stateful) {
	c.setFactory(nil, out, newOperator)
}

func (c *Call) setFactory(keys *operator.KeyType, out *erased.Type, newOperator func() operator.Stateful) {
	f, err := operator.NewFactory(c.ID, keys, out, newOperator)
	c.Stateful, c.Factory, c.Body = true, f, f
	if err != nil {
		c.Job.Failf(c.Site, "%w", err)
	}
}

// DeclareSide takes an option whose value is a Side, and adds that output to the factory. what names the
// values that the operator emits there, which have the type records. The result is empty without the option.
func (c *Call) DeclareSide(option, what string, records reflect.Type) (tag string) {
	o, ok := c.take(option)
	if !ok || o.Neutral {
		return ""
	}
	side := o.Value.(Side)
	if side.Records.Reflect != records {
		c.Failf("the tag of %s has the type %v, but the %s have the type %v", option, side.Records, what, records)
	}
	if err := c.Factory.DeclareSide(side.Tag, side.Records); err != nil {
		c.Failf("%s: %w", option, err)
	}
	return side.Tag
}

// Add appends the node to the job, and returns its main output.
func (c *Call) Add() Stream {
	j := c.Job
	if c.ID == "" && !c.Stateful { // State is matched by id, so the id of a stateful node is never generated.
		c.ID = fmt.Sprintf("%s-%d", c.Kind, len(j.nodes)+1)
	}
	c.Name = cmp.Or(c.Name, c.ID)
	c.declareFailureOutputs()
	j.enableFailureOutputs(c.Node)
	j.nodes = append(j.nodes, c.Node)
	return Stream{j, []output{{port: port{node: c.Node}, partition: graph.Forward}}}
}
