package stream

// LoadFirst makes an operator read the backlog of its second stream, such as a table of prices or rules,
// before its first stream. It is an option of LatestJoin, LeftLatestJoin, CoProcess,
// KeyedBroadcastProcess and BroadcastProcess.
//
// The backlog is all of a bounded source, and what an unbounded source holds when the job first starts;
// see connector.LoadReporter. Meanwhile the sources of the first stream are paused, also for their other
// consumers, and checkpoints continue. A job that restores a finished load does not wait again.
//
// One stream can load first for several operators in a row, if each of them has the option. Records that an
// earlier operator emits for that stream itself do not wait, and cause a warning if they overtake the backlog.
// Any other source that feeds both streams is a build error.
func LoadFirst() Option {
	return option{Name: "LoadFirst", Owners: "latest joins, CoProcess and broadcast functions"}
}
