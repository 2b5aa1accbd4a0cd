// Package async holds the operator of stream.AsyncMap, with its queue of records,
// the goroutines that call the user's function, retries and timeouts.
//
// A record waits until a slot is free, runs on a goroutine of its own, is resolved, and is emitted.
// It is in the queue, and so in every snapshot, until it is emitted.
//
// # Invariants
//
//   - All methods of Queue run on the goroutine of the stage.
//   - A record is resolved exactly once, under its lock: by its goroutine, or by the queue if the
//     function ignores the timeout. An attempt begins under the same lock, and only before that.
//   - The goroutine of a record makes all attempts and enforces the timeout, so back-pressure on
//     the stage changes no outcome.
//   - A slot is free only after the function has returned. At most Config.Limit calls therefore run,
//     even if some ignore their context.
//   - With Config.Keyed, a call starts only after the previous call of its key has freed its slot.
//   - A call that ends because the subtask ends has no outcome.
//   - Close waits for all goroutines.
//
// # Retries from state
//
// With Config.Later, a record whose call fails leaves the queue for the backlog of its key in keyed state (backlog.go),
// and so do the later records of the key. A timer causes the next call for the first record (later.go).
//
//   - The backlog of a key is older than the key's records in the queue, and none of those is admitted.
//   - A waiting record stays in the backlog, and so in every snapshot, until its outcome is emitted.
//   - The next call of a key starts only after the outcome of the previous call has been emitted or stored.
//   - A key whose last call has timed out leaves some slots to other keys (retryslots.go). That fact is in its state.
//   - Outside the state, memory is bounded by Config.Limit and the queue of retryslots, however many records or keys wait.
//
// If the host is stepped, the goroutines run one at a time on a virtual clock; see virtual.go.
//
// # Tests
//
// The first command runs the tests beside the operator, and also the slow ones if you add -tags long. The second
// compares the operator with a model, and restores it after a crash.
//
//	go test ./internal/operator/async
//	go test ./internal/tests/operators -run Async
package async
