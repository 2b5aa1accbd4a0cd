// Package eventtime computes the watermarks of running subtasks. [Combiner] does
// this for the input channels of an operator, and [Splits] for the splits of a
// source. Package watermark holds the strategies that jobs configure.
//
// The output watermark never decreases. Only a Combiner whose channels have all
// ended reaches End; Splits never does. Each value belongs to the goroutine of one
// subtask. All times are in milliseconds unless their type is from package time.
//
// A source subtask calls Splits in this order:
//
//  1. Add, when it receives a split.
//  2. OnBatch, before it emits records of the split.
//  3. Tick, FollowWallClock and Advance, at the watermark interval. It also calls
//     Advance whenever OnBatch requests it.
//  4. Release, when the split is finished.
//
// Package watermark exports aliases of Combiner, Splits, Change and Step, so their
// exported methods and fields are part of the released API.
package eventtime
