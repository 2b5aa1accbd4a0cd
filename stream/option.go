package stream

import "github.com/weirstream/weir/internal/operator/declare"

// Option configures an operator. An option that does not apply to the operator is a build error.
type Option interface{ declared() declare.Option }

// option implements Option.
type option declare.Option

func (o option) declared() declare.Option { return declare.Option(o) }

func setting(set declare.Setting) Option { return option{Value: set} }

// optionConverter implements declare.Options.
type optionConverter struct{}

func (optionConverter) Wrap(o declare.Option) any { return option(o) }

func (optionConverter) Unwrap(opts any) (declared []declare.Option) {
	for _, o := range opts.([]Option) {
		if o == nil {
			o = option{}
		}
		declared = append(declared, o.declared())
	}
	return declared
}

// begin is declare.Begin.
func begin(id, kind string, opts []Option, inputs ...declare.Input) *declare.Call {
	return declare.Begin(id, kind, optionConverter{}.Unwrap(opts), inputs...)
}

// Parallelism sets the number of subtasks of an operator. The default is the job's parallelism or, where a rebalance
// would lose the order of a key, that of the operator's input. More subtasks than the input has are an error before a
// table, the values of a latest join, LatestBy, or a sink in which the last record of a key wins.
func Parallelism(n int) Option { return setting(func(c *declare.Call) { c.Parallelism = n }) }

// Named sets the operator's display name. State is matched by id, so the name may change freely.
func Named(name string) Option { return setting(func(c *declare.Call) { c.Name = name }) }

// ID sets the id of a stateless operator. The default is its kind and its position in the job, such
// as "map-2".
func ID(id string) Option { return setting(func(c *declare.Call) { c.ID = id }) }

// Intended accepts an operator or a sink that the build would refuse as a mistake, because the job means it:
//
//   - An aggregate or a table is to get every result of windows that fire again or overlap, or of a running aggregate.
//     A log of revisions is an example, and so is a table whose key does not contain the session.
//   - Windows or event timers without watermarks are to fire only when the job is drained.
//   - A pattern is to keep a Greedy or an Until that has no effect.
//
// The option changes no result, and a restore may add or remove it.
func Intended() Option { return setting(func(c *declare.Call) { c.Intended = true }) }
