package stream

import "github.com/weirstream/weir/internal/operator"

// Only other packages use the builder of a job, which the check for unused code cannot see.
var _ operator.Extensible[jobBuilder] = Job{}.extensible
