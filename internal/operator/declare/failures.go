package declare

import (
	"reflect"
	"slices"
	"strings"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/alias"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/acccodec"
	"github.com/weirstream/weir/internal/state/anycodec"
)

// FailureTag is the value of stream.FailuresTo.
type FailureTag struct {
	// Side has records of the type stream.Failure[T], and Input is T.
	Side
	Input reflect.Type
	// Wrap returns a new stream.Failure[T].
	Wrap func(stage.BadRecord) erased.Ref
}

// Option returns the option stream.FailuresTo.
func (t FailureTag) Option() Option {
	return Option{Value: Setting(func(c *Call) { c.failureTags = append(c.failureTags, t) })}
}

// HasFailuresTo reports whether stream.FailuresTo is among the options.
func (c *Call) HasFailuresTo() bool { return len(c.failureTags) > 0 }

// declareFailureOutputs checks the options stream.FailuresTo, and keeps their tags in the job.
func (c *Call) declareFailureOutputs() {
	j := c.Job
	for i, t := range c.failureTags {
		switch {
		case c.Role == graph.Sink:
			j.Failf(c.Site, "FailuresTo does not apply to a sink; use the sink's dead-letter option, or the key bad-records.ID.dir")
		case c.Asynchronous:
			j.Failf(c.Site, "FailuresTo does not apply to asynchronous calls; use AsyncFailuresTo")
		case t.Tag == "" || t.Tag == stage.SetAsideTag:
			j.Failf(c.Site, "FailuresTo: %q cannot be the name of a tag", t.Tag)
		case !slices.ContainsFunc(c.In, func(in Input) bool { return in.Records.Reflect == t.Input }):
			j.Failf(c.Site, "FailuresTo: the tag %q is for records of the type %v, which this %s does not receive", t.Tag, t.Input, c.Kind)
		case slices.ContainsFunc(c.failureTags[:i], func(o FailureTag) bool { return o.Tag == t.Tag || o.Input == t.Input }):
			j.Failf(c.Site, "FailuresTo is given twice for the tag %q or the type %v", t.Tag, t.Input)
		}
		if j.failureTags == nil {
			j.failureTags = map[port]FailureTag{}
		}
		j.failureTags[port{c.Node, t.Tag}] = t
	}
}

// enableFailureOutputs makes the producers of n divert to those outputs of stream.FailuresTo that n consumes.
func (j *Job) enableFailureOutputs(n *graph.Node) {
	for _, e := range n.Inputs {
		if t, ok := j.failureTags[port{e.From, e.Tag}]; ok {
			if e.From.Failures.Outputs == nil {
				e.From.Failures.Outputs = map[string]any{}
			}
			e.From.Failures.Outputs[e.Tag] = func() *stage.FailureOutput { return stage.NewFailureOutput(t.Input, t.Records, t.Wrap) }
		}
	}
}

// AddCheck appends a check to graph.Failures.Checks. With the checks, an operator can divert a record and
// still keep its state consistent.
func (c *Call) AddCheck(input int, check func(record erased.Ref) error) {
	c.Failures.Checks[input] = graph.Check{Records: c.In[input].Records.Reflect, Run: inTurn(c.Failures.Checks[input].Run, check)}
}

type recordCheck = func(record erased.Ref) error

// inTurn combines two checks, of which the first may be nil.
func inTurn(first, second recordCheck) recordCheck {
	if first == nil {
		return second
	}
	return func(v erased.Ref) error {
		if err := first(v); err != nil {
			return err
		}
		return second(v)
	}
}

// CheckAdd adds a check that adds each record to an empty accumulator, because an Add that fails may have
// changed a part of the accumulator.
//
//go:noinline
func CheckAdd[In, Acc, Mid any](c *Call, a agg.Aggregator[In, Acc, Mid]) {
	// A ranking calls its comparison only with a second record.
	compares := strings.Contains(a.Kind(), "ranking(")
	coder, _ := acccodec.New(anycodec.TypeOf[Acc](), nil) // The operator reports the error.
	c.AddCheck(0, func(v erased.Ref) error {
		acc := new(Acc)
		a.Init(acc)
		err := a.Add(acc, *erased.As[In](v))
		if err == nil && coder != nil {
			_, err = coder.Append(nil, erased.RefTo(acc))
		}
		if err == nil && compares {
			_ = a.Merge(acc, alias.Copy(acc)) // Only a panic counts: an error could be an overflow of the doubled value.
		}
		return err
	})
}
