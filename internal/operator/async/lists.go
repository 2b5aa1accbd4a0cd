package async

import (
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/state"
)

// lists are the operator states that store the queue. They have the same length, and hold elements only during a
// snapshot or a restore.
type lists struct {
	records    recordList
	eventTimes state.OperatorList[int64]
	// arrivalTimes is nil without Config.Later, and empty after the restore of a job that has gained that option.
	arrivalTimes *state.OperatorList[int64]
}

func (s *spec) declareLists(r *state.Registry) lists {
	l := lists{records: s.declareList(r), eventTimes: state.OperatorListIn[int64](r, "event-times")}
	if s.config.Later != nil {
		l.arrivalTimes = new(state.OperatorListIn[int64](r, graph.ArrivalTimes))
	}
	return l
}

func (l *lists) add(r item) {
	in, _, at := r.parts()
	l.records.add(in)
	l.eventTimes.Add(at.event)
	if l.arrivalTimes != nil {
		l.arrivalTimes.Add(at.arrived)
	}
}

func (l *lists) clear() {
	l.records.clear()
	l.eventTimes.Clear()
	if l.arrivalTimes != nil {
		l.arrivalTimes.Clear()
	}
}
