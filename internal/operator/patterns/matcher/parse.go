package matcher

import (
	"regexp"
	"strconv"
	"time"
)

// StepsOf returns the steps of a result of Builder.String, numbered as in stored partial matches. Only their Name, Link
// and Within are meaningful. It returns nil for a text that it cannot read.
func StepsOf(description string) []Step {
	b, rest := parse(description)
	if rest != "" || len(b.errs) > 0 {
		return nil
	}
	return b.steps
}

// simpleCall matches the first call of a description, with its method and its arguments.
var simpleCall = regexp.MustCompile(`^\.?(\w+)\((` + quoted + `|[^()"]*)\)`)

// parse reads calls for as long as it can, and returns the rest of the text.
func parse(text string) (b Builder, rest string) {
	for {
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
	if method == "StepWithin" {
		d, _ := time.ParseDuration(arguments) // StepWithin refuses the 0 of an error.
		return b.StepWithin(d)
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
