package stream

// LoadFirst makes [CoProcess] read the backlog of its second stream, such as a table of prices or rules, before its
// first stream. A job in which that is impossible, as when one source feeds both streams, is a build error. Latest
// joins and broadcast functions load first wherever they can, so for them the option adds only that error.
//
// The backlog is all of a bounded source, and what an unbounded source holds at each start of the job; see
// connector.LoadReporter and connector.BacklogReporter. Meanwhile the sources of the first stream are paused, also for
// their other consumers, and checkpoints continue. After a restore, the operator's processing timers and the waits of
// [WaitForValue] end only after that load. A second stream that is unreachable therefore stops the first.
//
// One stream can load first for several operators in a row. Records that an earlier operator emits for that stream
// itself do not wait.
func LoadFirst() Option {
	return option{Name: "LoadFirst", Owners: "latest joins, CoProcess and broadcast functions"}
}
