// Package operator is the kit from which the operators of the packages stream and table are built. It
// connects an operator to its stage, to a state backend and to snapshots, so that an operator contains
// only its own logic. The kit does not depend on the type of the records; see docs/internals/generic-code.md.
//
// An operator embeds one of these types:
//
//   - Base has the inputs and outputs, and does nothing in the other methods of stage.Operator. Sources and
//     sinks embed it, and Stateless makes an operator from it and a record loop.
//   - Unkeyed adds operator state and the current watermark.
//   - Keyed adds the store of keyed state, both timer domains, the clocks of the TTL, the
//     key for error messages, and snapshots.
//
// # Writing a keyed operator
//
// Package declare adds the operator to a job. The operator embeds Keyed and implements DeclareStates, in
// which it supplies three things:
//
//  1. Its States, from which the Factory derives the restore checks. A built-in operator also calls
//     Factory.SetEvolution, and stores its parameters with entry.Field.SetDetail.
//  2. Keyed.OnTimer.
//  3. A receiver in Base.In for each input. Keyed.Loop makes one. A hot loop calls BeginBatch, then Tick and
//     Seek for each record, and then EndBatch itself, so that the compiler can inline these calls.
//
// Such a hot loop has this shape:
//
//	if err := k.BeginBatch(rows, rows.Times); err != nil {
//		return err
//	}
//	for i := range rows.Len() {
//		k.Tick(i) // It may look up further entries, which can move the earlier ones.
//		k.Seek(i) // The state handles now refer to the key of record i.
//		...
//	}
//	k.EndBatch()
//
// Base.Fail names the current record. Where the operator can continue after a failure of user code, it
// calls that code through stage.Context.Try, which may divert the record. Elsewhere it declares a check
// in graph.Failures.
//
// An operator that overrides Open, Flush, Snapshot, EndInput or Close must also call that method of
// Keyed. Package dedupe is a complete example.
//
// # State by time
//
// An entry with a timer is costly for state that lives briefly: it is inserted, found again and removed. An
// operator may keep such state in a structure that expires as a whole, and leave the unusual cases to the
// store. Snapshots have the same format either way. A restore fills only the store, unless the operator has a
// FileRestorer. The operator implements
// ByTime, registers with KeepByTime, and calls Place for each batch. The kit adds the structure to snapshots,
// and decides when its content moves to local files (Spiller) or to the store.
//
// # Invariants
//
//   - All methods run on the goroutine of the operator's stage, in the order that
//     stage.Operator describes. A Factory is shared and does not change after the job is built.
//   - A key is current from Seek until the next Tick or EndBatch, and during a timer
//     callback. State and timers can be used only while a key is current.
//   - A key's event timers up to the watermark fire before a record of that key that could
//     affect them, even if a barrier has interrupted the advance.
//   - The factory and Keyed.Open apply the same checks to a snapshot, so a restore that
//     passes the factory's check cannot be refused later for its declarations.
//   - Close releases the store even after a failed Open, because state memory outlives
//     an attempt.
//
// # Other packages of this layer
//
// These add operators to a job:
//
//   - declare: the nodes of a job, options, call sites and mistakes.
//   - endpoint: sources, sinks and stream.AssignEventTime.
//   - function: maps, filters and process functions.
//   - windows: aggregates and functions over windows.
//   - running: results after each record.
//   - dedupe: the removal of duplicates.
//   - join: interval joins, temporal joins and latest joins.
//   - patterns: stream.Match.
//   - async: asynchronous calls, with their queue, retries and timeouts.
//   - tables: the operators of package table.
//
// These hold the algorithms and the structures of state:
//
//   - async/retryslots: the slots for the retries of waiting records.
//   - dedupe/passed: how long the records that were passed on are remembered.
//   - patterns/matcher: pattern matching.
//   - recordlog: the records of all keys, in the order of their arrival.
//   - tables/foldtree: partial aggregates over rows that change.
//   - timeline: records in time order.
//   - windows/general: sessions, triggers and all windows that package pane does not take.
//   - windows/inputend: the final watermark of windows that do not follow event time.
//   - windows/pane: tumbling and sliding aggregates as slices.
//   - windows/valuelist: accumulators with strings that need no codec.
package operator
