package declare

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/window"
)

// InputNames names the inputs of an operator in messages.
var InputNames = [2]string{"first", "second"}

// LateOptions holds the name of the option for the late records of each of two inputs.
var LateOptions = [2]string{"LateFirstTo", "LateSecondTo"}

// DeclareLate declares the side outputs for late records, and makes the factory refuse all other tags. It
// returns the tag of each input, which is empty if there is none.
func (c *Call) DeclareLate() (tags [2]string) {
	if len(c.In) == 1 {
		tags[0] = c.declareLate("LateTo", 0)
		if tags[0] == "" {
			c.Factory.CloseSides("the option LateTo is missing")
		} else {
			c.Factory.CloseSides(fmt.Sprintf("the tag for late records is %q", tags[0]))
		}
		return tags
	}
	if c.TakeFlag("LateTo") {
		c.Failf("LateTo is an option of operators with one input; use LateFirstTo and LateSecondTo")
	}
	for i, option := range LateOptions {
		tags[i] = c.declareLate(option, i)
	}
	c.Factory.CloseSides("pass it to LateFirstTo or LateSecondTo")
	return tags
}

func (c *Call) declareLate(option string, input int) string {
	return c.DeclareSide(option, "records", c.In[input].Records.Reflect)
}

// Share tells how many of a set of sources have a property.
type Share uint8

// The values of Share.
const (
	NoSource Share = iota
	SomeSources
	AllSources
)

// Untimed returns the share of the time origins upstream that use watermark.NoEventTime.
func (c *Call) Untimed() Share { return untimedSources(c.Inputs) }

// Untimed is Call.Untimed for one input.
func (in Input) Untimed() Share { return untimedSources(in.edges(false)) }

func untimedSources(edges []graph.Edge) Share {
	sources := (&graph.Node{Role: graph.Operator, Inputs: edges}).TimeOrigins()
	all := len(sources)
	switch len(slices.DeleteFunc(sources, func(s *graph.Node) bool { return s.EventTime == graph.NoEventTime })) {
	case all:
		return NoSource
	case 0:
		return AllSources
	}
	return SomeSources
}

// JoinInEventTime declares a join in event time. It records a mistake if one stream takes no part in event
// time: the join would not wait for it, and its results would depend on the order of arrival. The graph
// refuses a join of two such streams.
func (c *Call) JoinInEventTime() {
	c.EventTime = graph.UsesEventTime
	c.JoinsInEventTime = true
	if c.Failures.CheckTime == nil { // Windows have a stricter check.
		c.Failures.CheckTime = operator.RequireTime(NoTimestamp(0), NoTimestamp(1))
	}
	if c.Untimed() != SomeSources {
		return
	}
	for i, in := range c.In {
		if in.Untimed() == AllSources {
			c.Failf("the %s stream uses watermark.NoEventTime, but this join needs the watermarks of both streams; "+
				"use a strategy such as watermark.Bounded, with Idle if the stream is often quiet, or use stream.LatestJoin", InputNames[i])
		}
	}
}

// expireInEventTime declares an operator that has state with a time to live in event time.
func (c *Call) expireInEventTime() {
	c.EventTime = graph.UsesEventTime
	if c.Failures.CheckTime != nil { // Windows have a stricter check.
		return
	}
	var missing [2]error
	for i, in := range c.In {
		if in.Keys != nil { // The records of a broadcast stream use the watermark.
			missing[i] = operator.ErrNoTime
		}
	}
	c.Failures.CheckTime = operator.RequireTime(missing[:]...)
}

// NoTimestamp returns the error for a record without an event time on one of two inputs.
func NoTimestamp(input int) error {
	return fmt.Errorf("%s stream: %w %s", InputNames[input], window.ErrNoTimestamp, operator.NoTimestampRemedy)
}
