package connectortest

import (
	"github.com/weirstream/weir/connector"
)

// suitePart is a SourceSuite within one subtest, which makes hundreds of runs.
type suitePart[T any, S connector.Split, E any] struct {
	SourceSuite[T, S, E]
	warned map[string]bool
}

// warn logs a finding of package misuse once for each subtest, unless it is empty. The source may be right despite
// the finding, so the test fails only through its effect on the records.
func (r *checkedRun[T, S, E]) warn(warning string) {
	if warning != "" && !r.suite.warned[warning] {
		r.suite.warned[warning] = true
		r.t.Log("warning:", warning)
	}
}
