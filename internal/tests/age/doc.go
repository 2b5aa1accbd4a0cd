// Package age tests that the cost of a job follows its live data and its input, and not its age or its past.
//
// TestCostDoesNotFollowAge runs each stateful operator, and each source and sink that keeps files or notes, with equal
// live data for n and for 10 n steps. A step sends some records and takes a checkpoint. Each feature runs on both
// backends, in one run and in short runs. The test compares the bytes and the files in the storage, the local disk,
// state memory, Go's heap and the requests per step. The old job may cost 1.5 times as much as the young job; see
// the variable quantities for the details. The ledger, transactional ids and published output grow by design, and do
// not count.
//
// The jobs run on the simulated clock of testing/synctest, so the results do not depend on the machine's speed. The
// tests named TestReal need a server and use the real clock. The other tests each cover one way in which a job
// became expensive. No test may call t.Parallel, because Go's heap belongs to the whole process. The tests need
// cgo, without which Pebble's cache is on that heap, and are too slow for the race detector.
//
// # Adding a feature
//
// Add an element to the list of its kind, such as windowFeatures or connectorFeatures:
//
//   - An operator is a query from records to records. Use the type record and string keys, because other types compile
//     the operator again. Let the state expire after the constant life, and choose keys that do not come back, such
//     as byRecord. State that never expires needs a fixed set of keys, such as byShard.
//   - A connector has a function that sets the job of the rig. A source also replaces rig.send, and removes old
//     input. A sink removes its published output in rig.afterCheckpoint.
//   - A connector that needs a socket cannot use the simulated clock. Pass it to compareOnRealClock in a test named
//     TestReal, and run that test in a step of the full tier.
//
// A feature with keyed state takes about two seconds. List it under variations if another feature runs the same code.
//
// # Flags
//
// With -v, the test prints the costs of each feature, and with -log the log of each job. The flag -all adds the
// variations. The flags -steps and -records set n and the size of a step, and so find slower growth.
package age
