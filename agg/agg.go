// Package agg provides aggregators, which compute a result incrementally from the records of a
// window or of an aggregating state.
//
// [Count], [Sum], [SumFloat], [Avg], [Variance], [StdDev], [Min], [Max], [First], [Last], [Top], [TopFunc] and
// [DistinctExact] are exact. [QuantileOf], [QuantilesOf] and [Distinct] are approximate; [Accuracy] sets their
// error. [Collect] keeps all values. [Reduce] applies your own function to the records, and [ReduceOf] to a field of any
// type, such as a decimal. [Fields] combines several aggregators into a struct, and [Filter] gives an aggregator a
// condition. For anything else, implement [Aggregator].
//
// # No records
//
// An aggregator has no records in an empty window, or if a [Filter] has rejected them all. [Count], [Sum],
// [SumWrapping], [Distinct] and [DistinctExact] then have the result 0. All others have no result, and that includes
// [Fields] and [Pair] as a whole. Without a result, a window or a running aggregate emits nothing, and a group of a
// table has no row. A field of Fields is then zero with [Into], and nil with [IntoPointer].
package agg

// Aggregator folds records of type In into an accumulator and reads a result from it.
// Implementations must be stateless: all state is in the accumulator, which the engine stores. An
// accumulator can have any type that state can store without a codec:
//
//   - A pointer-free value is updated in place in state memory, which is fastest.
//   - A []byte has the aggregator's own encoding (a flat accumulator), and is also updated in place.
//   - Any other value, such as a struct with a string, a map or a time, is decoded before each call and
//     encoded after Add and Merge. A record therefore costs time in proportion to the accumulator's size.
//     If the accumulator itself is a pointer, Add and Merge must not leave it nil. Tumbling windows
//     usually skip the encoding of a small value that has only numbers, booleans and strings.
//
// A restore converts an accumulator whose type has changed, as it does other state. An added field gets
// its value from Init.
//
// All subtasks share one Aggregator and call it concurrently, but never for the same accumulator. A
// method must not keep acc or other after it returns. A result may point into the accumulator: if
// the types make that possible, the engine passes Result a copy that the result may keep.
//
// An Aggregator may have three optional methods. Err() error reports invalid constructor arguments
// when the job is built. Skipped(*Acc) int64 returns the number of inputs, such as NaN, that an
// accumulator has ignored. Commutative() bool reports whether the result is the same for every order
// of the records and of the merges. If it is, tumbling and sliding event-time windows without a
// trigger may add records to partial accumulators before the shuffle, which relieves a hot key.
// Counts, integer sums, Min, Max, distinct counts and quantiles are commutative, and so are
// Fields, Pair and Filter of these.
//
// Snapshots store the schemas of the types inside the accumulators of this package. That includes a
// wrapper that holds such an Aggregator in a field and returns its Kind. If the wrapper adds bytes to the
// accumulator, a restore cannot convert these types. Any other flat accumulator is opaque: change its
// Kind when its encoding changes.
type Aggregator[In, Acc, Out any] interface {
	// Init sets acc to the empty accumulator. On entry, acc holds the zero value or the bytes of a
	// former accumulator truncated to length 0.
	Init(acc *Acc)
	// Add folds one record into acc. An error fails the task.
	Add(acc *Acc, in In) error
	// Merge folds other into acc. It must not modify other. In a window, other holds later records
	// than acc, unless the aggregator is commutative. Merge must be associative, because the engine may
	// group the merges of a window in any way; it need not be commutative.
	Merge(acc, other *Acc) error
	// Result returns the result and must not modify acc. ok is false if there is no result, as for
	// the average of no values.
	Result(acc *Acc) (out Out, ok bool)
	// Kind identifies the aggregator and its parameters, for example "sum" or "quantile(0.01)".
	// Snapshots store it, and a restore rejects the accumulators of a different kind unless a
	// migration converts them, or the aggregator is of this package and documents the change.
	Kind() string
}
