package worker

import (
	"slices"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/inputtime"
)

// timeRoutes describes how event time travels through a plan.
type timeRoutes struct {
	// routes leads to the outputs of each stage.
	routes map[*graph.Stage][]inputtime.Route
	// origins has the stages that issue notices. A job without watermarks has none.
	origins map[*graph.Stage]*stage.TimeOrigin
}

func newTimeRoutes(plan *graph.Plan) timeRoutes {
	t := timeRoutes{routes: map[*graph.Stage][]inputtime.Route{}, origins: map[*graph.Stage]*stage.TimeOrigin{}}
	feedsAssigner := map[*graph.Node]bool{}
	for _, s := range plan.Stages {
		if s.Head().ReplacesEventTime() {
			for _, source := range s.Head().Sources() {
				feedsAssigner[source] = true
			}
		}
	}
	for id, s := range plan.Stages {
		head := s.Head()
		if head.EventTime == graph.NoEventTime {
			continue
		}
		routes := t.through(s)
		if head.EventTime == graph.MakesWatermarks || feedsAssigner[head] {
			t.origins[s] = &stage.TimeOrigin{ID: id, FeedsAssigner: feedsAssigner[head], Resting: new(stage.RestingTime)}
			routes = append(routes, inputtime.Route{Origin: &inputtime.Origin{
				ID:          id,
				Name:        head.DescribeOrigin(),
				Parallelism: s.Parallelism,
				Bound:       head.OutOfOrderness.Milliseconds(),
				HidesBound:  head.EventTime == graph.MakesWatermarks && head.OutOfOrderness == 0,
				SharesTime:  head.EventTime == graph.MakesWatermarks && !head.ReplacesEventTime(),
				InputDelay:  t.inputDelay(s),
				Assigns:     head.ReplacesEventTime(),
				Derived:     len(routes) > 0,
			}})
		}
		t.routes[s] = routes
	}
	for s, origin := range t.origins {
		origin.MeetsInputTime = t.meetsInputTime(s)
	}
	if plan.Settings.ScheduledRun {
		t.connectFlows(plan)
	}
	return t
}

// connectFlows sets stage.TimeOrigin.Flow for the assigners, and for those of their sources that issue notices.
func (t timeRoutes) connectFlows(plan *graph.Plan) {
	sources := map[*graph.Node]*stage.Flow{}
	for _, s := range plan.Stages { // Producers come first.
		origin, head := t.origins[s], s.Head()
		switch {
		case origin == nil:
		case origin.FeedsAssigner:
			origin.Flow = &stage.Flow{}
			sources[head] = origin.Flow
		case head.ReplacesEventTime():
			origin.Flow = &stage.Flow{}
			for _, source := range head.Sources() {
				origin.Flow.Sources = append(origin.Flow.Sources, sources[source])
			}
		}
	}
}

// through extends the routes to the inputs of a stage by that stage.
func (t timeRoutes) through(s *graph.Stage) (routes []inputtime.Route) {
	head := s.Head()
	for _, e := range s.Inputs {
		for _, r := range t.routes[e.From] {
			r.Shuffled = r.Shuffled || e.Partition != graph.Forward
			r.Replaced = r.Replaced || head.IsTimeOrigin()
			r.MinDelay += head.InputDelay + head.WatermarkDelay
			r.MaxDelay += head.InputDelay + head.WatermarkDelay
			routes = inputtime.Merge(routes, r)
		}
	}
	return routes
}

// inputDelay returns inputtime.Origin.InputDelay for the stage of an origin.
func (t timeRoutes) inputDelay(s *graph.Stage) (delay int64) {
	for _, e := range s.Inputs {
		delay = max(delay, inputtime.Delay(t.routes[e.From]))
	}
	return delay
}

// meetsInputTime returns stage.TimeOrigin.MeetsInputTime for the stage of an origin.
func (t timeRoutes) meetsInputTime(s *graph.Stage) bool {
	timedBy := func(routes []inputtime.Route, origin int) bool {
		return slices.ContainsFunc(routes, func(r inputtime.Route) bool { return r.ID == origin && !r.Replaced })
	}
	for _, input := range t.routes[s] {
		for _, routes := range t.routes {
			if input.Replaced && timedBy(routes, input.ID) && timedBy(routes, t.origins[s].ID) {
				return true
			}
		}
	}
	return false
}

// topology describes the inputs of a subtask.
func (t timeRoutes) topology(s *graph.Stage, producers []inputtime.Producer) inputtime.Topology {
	top := inputtime.Topology{Producers: producers}
	for _, e := range s.Inputs {
		top.Edges = append(top.Edges, t.routes[e.From])
	}
	return top
}
