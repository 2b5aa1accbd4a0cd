package stream

// LoadFirst makes an operator read the backlog of its second stream, such as a table of prices or rules,
// before its first stream. It is an option of LatestJoin, LeftLatestJoin, CoProcess,
// KeyedBroadcastProcess and BroadcastProcess.
//
// The backlog is all of a bounded source, and what an unbounded source holds when the job first starts;
// see connector.LoadReporter. Meanwhile the sources of the first stream are paused, also for their other
// consumers, and checkpoints continue. A job that restores a finished load does not wait again, except
// with [LoadFirstAtEachStart] or in a scheduled run (--until-caught-up).
//
// One stream can load first for several operators in a row, if each of them has the option. Records that an
// earlier operator emits for that stream itself do not wait, and cause a warning if they overtake the backlog.
// Any other source that feeds both streams is a build error.
func LoadFirst() Option {
	return option{Name: "LoadFirst", Owners: "latest joins, CoProcess and broadcast functions"}
}

// LoadFirstAtEachStart is like [LoadFirst], but the first stream also waits after each restart, until the operator has
// read what the second stream holds then. Use it if records must not miss the entries that were written while the job was
// down. The operator's processing timers and the waits of [WaitForValue] end only after that load. Each restart then
// takes longer, and an unreachable second stream stops the first and holds those timers.
//
// It may be passed with or without LoadFirst, and is also an option of table.Enrich. After a restart, the job does not
// wait for an unbounded source that is not a connector.BacklogReporter, and warns of that. It also warns of a bounded
// source that has finished, which it does not read again.
func LoadFirstAtEachStart() Option {
	return option{Name: "LoadFirstAtEachStart", Owners: "latest joins, CoProcess, broadcast functions and table.Enrich"}
}
