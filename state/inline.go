package state

// inlineInJobs compiles each generic handle once, so that this package inlines the small functions of internal
// packages that the handles call. Only then can a job inline them too; see docs/internals/generic-code.md.
// Nothing calls it.
func inlineInJobs() []any {
	type t struct{}
	return []any{new(Value[t]), new(Reducing[t]), new(Aggregating[t, t, t]), new(List[t]), new(Map[t, t]), new(Broadcast[t, t])}
}

var _ = inlineInJobs
