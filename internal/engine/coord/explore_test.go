//go:build long

package coord

import (
	"flag"
	"runtime/debug"
	"testing"
	"testing/synctest"
)

var explore = flag.Int("explore", 0, "how many more pauses, holds and faults an execution has, where the scenario has any")

const (
	chk1 = "/weir/job/chk-1"
	chk2 = "/weir/job/chk-2"
	chk3 = "/weir/job/chk-3"
)

// anyAfterLoss are the finishers of a user who loses the ledger and then tries any checkpoint without --rewind.
var anyAfterLoss = []command{
	{lost: true, from: chk1, refusable: true},
	{lost: true, from: chk2, refusable: true},
	{lost: true, from: chk3, refusable: true},
	{lost: true, from: "/weir/job/chk-4", refusable: true},
}

// explorations are the scenarios that must show no violation.
var explorations = []scenario{
	{name: "restart", commands: []command{{script: "rcrc"}, {script: "rc"}}, budget: budget{pauses: 1, crashes: 1}},
	{name: "protocol 1", protocol: 1, commands: []command{{script: "rcrc"}, {script: "rc"}}, budget: budget{pauses: 1, crashes: 1}},
	{name: "three attempts", records: 2, commands: []command{{script: "rc"}, {script: "r"}, {}}, budget: budget{pauses: 1, crashes: 1}},
	{
		name: "ledger summaries", summaries: true, shared: true, records: 3, setup: []command{{script: "x"}, {script: "x"}, {script: "rx"}},
		commands: []command{{script: "rc"}, {script: "r"}}, budget: budget{pauses: 1},
	},
	{name: "overlapping checkpoints", concurrent: 3, commands: []command{{script: "rCrCrC"}, {script: "r"}}, budget: budget{crashes: 1, holds: 1}},
	{name: "savepoint", commands: []command{{script: "rcrsr"}, {script: "r"}}, budget: budget{pauses: 1, crashes: 1}},
	{name: "suspend", commands: []command{{script: "rcrx"}, {script: "rc"}}, budget: budget{pauses: 1, crashes: 1}},
	{name: "stop with savepoint", commands: []command{{script: "rcrS"}, {script: "rc"}}, budget: budget{pauses: 1, crashes: 1}},
	{name: "cancel", commands: []command{{script: "rcrk"}, {script: "rc"}}, budget: budget{pauses: 1, crashes: 1}},
	{name: "retention", commands: []command{{script: "rcrcrc"}, {script: "rc"}}, budget: budget{pauses: 1, crashes: 1}},
	{name: "faults", commands: []command{{script: "rcrc"}, {script: "r"}}, budget: budget{crashes: 1, faults: 1}},
	{name: "shared files", shared: true, commands: []command{{script: "rcrc"}, {script: "rc"}}, budget: budget{pauses: 1, crashes: 1}},
	{name: "shared files, three attempts", shared: true, records: 2, commands: []command{{script: "rc"}, {script: "r"}, {}}, budget: budget{pauses: 1, crashes: 1}},
	{name: "shared files, overlapping checkpoints", shared: true, concurrent: 3, commands: []command{{script: "rCrCrC"}, {script: "r"}}, budget: budget{crashes: 1, holds: 1}},
	{name: "shared files, faults", shared: true, commands: []command{{script: "rcrc"}, {script: "r"}}, budget: budget{crashes: 1, faults: 1}},
	{name: "shared files, savepoint", shared: true, commands: []command{{script: "rcrsr"}, {script: "r"}}, budget: budget{pauses: 1, crashes: 1}},
	{name: "shared files, suspend", shared: true, commands: []command{{script: "rcrx"}, {script: "rc"}}, budget: budget{pauses: 1, crashes: 1}},
	{name: "shared files, cancel", shared: true, commands: []command{{script: "rcrk"}, {script: "rc"}}, budget: budget{pauses: 1, crashes: 1}},
	{
		name: "shared files, back to an older one", shared: true, setup: []command{{script: "rcrcx"}}, retained: 3,
		commands:  []command{{from: chk1, rewind: true, script: "rc"}, {from: chk1, rewind: true, script: "r"}},
		finishers: []command{{from: chk1, rewind: true, script: "rcrc"}, {}}, budget: budget{pauses: 1, crashes: 1},
	},
	{
		name: "shared files, an older one claimed", shared: true, setup: []command{{script: "rcrcx"}}, retained: 3,
		commands:  []command{{from: chk1, rewind: true, claim: true, script: "rcrc"}, {from: chk1, rewind: true, claim: true, script: "r"}},
		finishers: []command{{from: chk1, rewind: true, claim: true, script: "rcrc"}, {}}, budget: budget{pauses: 1, crashes: 1},
	},
	{
		name: "the savepoint of a stop, claimed", shared: true, setup: []command{{script: "rcrS"}},
		commands:  []command{{from: stopped, claim: true, script: "rcrc"}, {from: stopped, claim: true, script: "r"}},
		finishers: []command{{from: stopped, claim: true}, {}}, budget: budget{pauses: 1, crashes: 1},
	},
	{
		name: "shared files, copied with the ledger", shared: true, setup: []command{{script: "rcx"}, {root: "/copy", copies: "/weir", script: "rx"}},
		commands:  []command{{script: "rcr"}, {root: "/copy", script: "r"}},
		finishers: []command{{}, {root: "/copy"}}, budget: budget{pauses: 1, crashes: 1},
	},
	{
		name: "back to an older one, by a supervisor", setup: []command{{script: "rcrcx"}}, retained: 3,
		commands:  []command{{from: chk1, rewind: true, script: "rc"}, {from: chk1, rewind: true, script: "r"}},
		finishers: []command{{from: chk1, rewind: true, script: "rcrc"}, {}}, budget: budget{pauses: 1, crashes: 1},
	},
	{
		name: "back to an older one without --rewind", retained: 3,
		commands:  []command{{script: "rcrc"}, {from: chk1, script: "r", refusable: true}},
		finishers: []command{{from: chk1, refusable: true}, {}}, budget: budget{pauses: 1, crashes: 1},
	},
	{
		name: "back under a running job", retained: 2,
		commands:  []command{{script: "rcrcrc"}, {from: chk1, rewind: true, script: "r", refusable: true}},
		finishers: []command{{from: chk1, rewind: true, refusable: true}, {}}, budget: budget{pauses: 1, crashes: 1},
	},
	{
		name: "from the savepoint of a stop", setup: []command{{script: "rcrS"}},
		commands:  []command{{from: "/sp/savepoint-job-2", script: "rc"}, {from: "/sp/savepoint-job-2", script: "r"}},
		finishers: []command{{from: "/sp/savepoint-job-2"}, {}}, budget: budget{pauses: 1, crashes: 1},
	},
	{
		name: "fresh", setup: []command{{script: "rcx"}},
		commands:  []command{{fresh: true, script: "rc"}, {fresh: true, script: "r"}},
		finishers: []command{{fresh: true}, {}}, budget: budget{pauses: 1, crashes: 1},
	},
	{
		name: "copy",
		commands: []command{
			{script: "rcrsr"},
			{root: "/copy", from: "/sp/savepoint-job-2", script: "r", refusable: true, after: func(u *universe) bool { return u.reports > 0 }},
		},
		finishers: []command{{}, {root: "/copy", from: "/sp/savepoint-job-2", refusable: true}}, budget: budget{pauses: 1, crashes: 1},
	},
	{
		name: "copied with its ledger", setup: []command{{script: "rcx"}, {root: "/copy", copies: "/weir", script: "rx"}},
		commands:  []command{{script: "rcr"}, {root: "/copy", script: "r"}},
		finishers: []command{{}, {root: "/copy"}}, budget: budget{pauses: 1, crashes: 1},
	},
	{
		name: "copied with its ledger and begun anew", setup: []command{{script: "rcx"}, {root: "/copy", copies: "/weir", fresh: true, script: "rx"}},
		commands:  []command{{script: "rcr"}, {root: "/copy", script: "r"}},
		finishers: []command{{}, {root: "/copy"}}, budget: budget{pauses: 1},
	},
	{
		name: "lost ledger, the newest checkpoint is accepted", shared: true,
		commands:  []command{{script: "rcrc"}, {script: "rx"}},
		finishers: []command{{lost: true, from: newest}}, budget: budget{crashes: 1, faults: 1},
	},
	{
		name: "lost ledger, an older checkpoint is accepted with --rewind", retained: 9, records: 6,
		setup: []command{{script: "rcx"}}, commands: []command{{script: "rcrcrcrc"}},
		finishers: []command{{lost: true, from: chk1, rewind: true}}, budget: budget{crashes: 1},
	},
	{
		name: "lost ledger after a takeover", retained: 2, commands: []command{{script: "rcrc"}, {script: "rc"}},
		finishers: anyAfterLoss, budget: budget{pauses: 1, crashes: 1},
	},
	{
		name: "lost ledger under a running job", records: 3,
		commands: []command{
			{script: "rcrc"},
			// The job may write another checkpoint after the user has chosen one.
			{lost: true, from: newest, script: "rx", refusable: true, after: there(chk1 + "/_metadata")},
		},
		finishers: []command{{from: newest, refusable: true}}, budget: budget{pauses: 1, crashes: 1},
	},
	{
		name: "lost ledger, by a supervisor", setup: []command{{script: "rcrck"}},
		commands:  []command{{lost: true, from: chk2, script: "rc"}, {from: chk2, script: "r"}},
		finishers: []command{{from: chk2}, {lost: true, from: newest, refusable: true}},
		budget:    budget{pauses: 1, crashes: 1},
	},
}

// The explorer is a model checker. It runs the real recovery (recovery.Start and
// ResolveSinks), the real driver and Core, and the real writer and committer of package twophase,
// and controls the order of all their steps. Only the environment is modeled:
//
//   - storage (explore_storage_test.go): a map of blobs. An operation is a step if other processes
//     can observe it or change its result.
//   - Kafka (explore_brokers_test.go): transactional ids with epochs, the responses of both
//     transaction protocols, and aborts by producer initialization.
//   - tasks and users (explore_process_test.go): a counting source and a writer per subtask, and
//     scripts of checkpoints, savepoints and stops. Scenarios with shared files add a backend that
//     creates a file at each checkpoint, keeps three, and uses snapshot.Uploads
//     (explore_task_test.go).
//   - goroutines (explore_scheduler_test.go): fibers, which are coroutines that yield before each
//     step. The driver's queues are fibers too.
//
// In the default order, each process runs to its end before the next begins. TestExplorer
// enumerates all executions that deviate from that order within the scenario's budget. The
// deviations are: a process is paused and resumes after the others; a process crashes; a fiber is
// delayed; a write or deletion fails, or succeeds but its response is lost. No state is explored
// twice. A state consists of the stored data and the ordered observations of each process
// (explore_search_test.go).
//
// These invariants are checked after every step (explore_check_test.go): no record is published
// twice, except after an accepted rewind; nothing that a live snapshot needs is aborted or deleted,
// including shared files; commit markers and stopped records are truthful; and a process succeeds,
// is fenced, or fails with its injected fault. In addition, after a power failure in any durable
// state, one fault-free attempt finishes the job with exactly-once output and leaves no
// unreferenced shared file and no checkpoint with missing files.
//
// TestExplorerFindsViolationWithout disables single rules (explore_rules_test.go).
// TestExplorerWalks takes random walks (explore_walk_test.go).
//
// Not modeled: transaction timeouts, corrupt blobs, the loss of only some records of the ledger,
// --accept-loss, keyed state and rescaling, restarts inside a process, more than one sink, and the
// local lock file. Two goroutines of a process never run within one step.
func TestExplorer(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(400))
	for _, sc := range explorations {
		for _, n := range []*int{&sc.budget.pauses, &sc.budget.holds, &sc.budget.faults} {
			if *n > 0 {
				*n += *explore
			}
		}
		t.Run(sc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e := newExplorer(sc)
				if underRace {
					e.limit = 30
				}
				if e.run() {
					t.Error(e.report())
				}
				t.Log(e)
			})
		})
	}
}
