package matcher

import (
	"regexp"
	"strconv"
	"strings"
	"time"
)

// StepsOf returns the steps of a result of Builder.String, numbered as in stored partial matches. Only their Name,
// their Within and whether their Link is negated are meaningful. It returns nil for a text that it cannot read.
func StepsOf(description string) []Step {
	b, rest := parse(description)
	if rest != "" || len(b.errs) > 0 {
		return nil
	}
	u, fits := unroll(b.steps)
	if !fits {
		return nil
	}
	return u.steps
}

// sequenceCall matches the beginning of a call that adds a sequence, with the name of its link.
var sequenceCall = regexp.MustCompile(`^\.?(\w+)Sequence\(`)

// simpleCall matches the first call of a description, with its method and its arguments.
var simpleCall = regexp.MustCompile(`^\.?(\w+)\((` + quoted + `|[^()"]*)\)`)

// parse reads calls for as long as it can, and returns the rest of the text.
func parse(text string) (b Builder, rest string) {
	for {
		if call := sequenceCall.FindStringSubmatch(text); call != nil {
			inner, rest := parse(text[len(call[0]):])
			link, _ := linkOf(call[1])
			b = b.addSequence(link, inner)
			text = strings.TrimPrefix(rest, ")")
			continue
		}
		call := simpleCall.FindStringSubmatch(text)
		if call == nil {
			return b, text
		}
		b = b.replay(call[1], call[2])
		text = text[len(call[0]):]
	}
}

// replay applies a call of a description, unless it has no effect on the result of StepsOf.
func (b Builder) replay(method, arguments string) Builder {
	if link, adds := linkOf(method); adds {
		name, err := strconv.Unquote(arguments)
		if err != nil {
			return b.failf("%s: %w", method, err)
		}
		return b.add(link, name, nil, false)
	}
	// The builder refuses the 0 that results from a malformed upper bound or duration.
	lower, upper, _ := strings.Cut(arguments, ", ")
	least, _ := strconv.Atoi(lower)
	most, _ := strconv.Atoi(upper)
	limit, _ := time.ParseDuration(arguments)
	switch method {
	case "Times":
		return b.Repeat(method, least, least)
	case "Between":
		return b.Repeat(method, least, most)
	case "AtLeast":
		return b.Repeat(method, least, Unbounded)
	case "Optional":
		return b.Optional()
	case "StepWithin":
		return b.StepWithin(limit)
	}
	return b
}

// linkOf returns the link of the step that a method adds.
func linkOf(method string) (link Link, adds bool) {
	for link := Next; link <= NotFollowedBy; link++ {
		if link.String() == method {
			return link, true
		}
	}
	return Next, method == "Begin"
}
