//go:build long

package local_test

import (
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/runner/embedded"
)

// apidiff compares types of internal packages by name only. This function uses the members
// of those that a program can reach through the API, so an incompatible change to one of
// them is a compile error here.
func _(job *local.Job, task embedded.TaskStatus, check local.RestoreCheck) {
	texts := func(...string) {}
	numbers := func(...int) {}

	texts(task.Task.Stage, string(check.Kind))
	numbers(task.Task.Subtask)

	plan := job.Plan()
	texts(plan.Job)
	for _, stage := range plan.Stages {
		texts(stage.ID, stage.Head().ID, stage.Nodes[0].Kind)
		numbers(stage.Parallelism, stage.MaxParallelism)
		for _, edge := range append(stage.Inputs, stage.Outputs...) {
			texts(edge.From.ID, edge.To.ID, edge.Producer.ID, edge.Consumer.ID)
			numbers(edge.Port)
		}
	}
}
