// Package splittime computes watermarks. A [Tracker] derives that of a source subtask from the records of its splits,
// and [Saved] is what a snapshot stores of it. A [Combiner] takes the minimum over splits or over input channels.
//
// All times are in milliseconds.
package splittime
