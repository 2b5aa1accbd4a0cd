// Package observe turns the counters of a running job into rates, a history and a diagnosis, as the
// documents of package rest that the dashboard and weir status show.
//
// A job has one [Recorder]. The host attaches a function that returns the job's [State], calls
// [Recorder.Tick] once a second, and reports attempts and snapshots as they happen. Any goroutine may
// ask for documents at any time, also before the job has started and after it has ended. On a cluster,
// the master of each attempt has a recorder, and passes its [Summary] to clients through the cluster.
//
// # Invariants
//
//   - The recorder starts no goroutine, and the job's subtasks never wait for it. It reads their
//     atomic counters.
//   - Its memory is bounded: by the size of the graph for the history, and by the number of subtasks
//     for the last minute.
//   - Rates compare two readings of the same attempt, so a restart produces no negative rate.
//   - The diagnosis is a pure function of the report and a few further facts; see diagnosis.go.
package observe
