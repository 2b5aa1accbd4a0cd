// Package operator is the kit from which the operators of package stream are built. It
// connects an operator to its stage, to a state backend and to snapshots, so that an
// operator contains only its own logic. Package table adds its operators to a job through Builder.
//
// An operator embeds one of these types:
//
//   - Base does nothing in any method of stage.Operator. Sources and sinks embed it.
//   - Stateless adds one output.
//   - Unkeyed adds the current watermark.
//   - Keyed adds the store of keyed state, both timer domains, the clock of the TTL, the
//     key for error messages, and snapshots.
//
// # Writing a keyed operator
//
// A keyed operator embeds Keyed and Outputs, and supplies three things:
//
//  1. Its States. NewKeyedFactory takes them and implements the restore checks. A built-in
//     operator also calls Factory.SetEvolution, and stores its parameters with entry.Field.SetDetail.
//  2. A timer callback, which the operator's Open passes to Keyed.OpenKeyed.
//  3. A record loop for each input: BeginBatch, then Tick and Seek for each record, then
//     EndBatch. The loop belongs to the operator so that the compiler can inline it.
//
// Base.Fail names the current record. Where the operator can continue after a failure of user code, it
// calls that code through stage.Context.Try, which may divert the record. Elsewhere it declares a check
// in graph.Failures.
//
// An operator that overrides Snapshot, EndInput or Close must also call that method of
// Keyed. The window aggregate in package stream is a complete example.
//
// # Invariants
//
//   - All methods run on the goroutine of the operator's stage, in the order that
//     stage.Operator describes. A Factory is shared and does not change after the job is built.
//   - A key is current from Seek until the next Tick or EndBatch, and during a timer
//     callback. State and timers can be used only while a key is current.
//   - A key's event timers up to the watermark fire before a record of that key that could
//     affect them, even if a barrier has interrupted the advance.
//   - The factory and OpenKeyed apply the same checks to a snapshot, so a restore that
//     passes the factory's check cannot be refused later for its declarations.
//   - Close releases the store even after a failed Open, because state memory outlives
//     an attempt.
//
// # Other packages of this layer
//
//   - async: the queue, retries and timeouts of asynchronous calls.
//   - cep: pattern matching on the records of one key.
//   - foldtree: partial aggregates over rows that change.
//   - pane: tumbling and sliding windows as slices.
//   - timeline: the records of a key in time order.
//   - windowing: sessions, triggers and all other windows.
package operator
