// Package segmentlog stores the output of a sink in the job's checkpoint storage until the destination has it. The
// write-ahead sinks publish from this log, and kafka.ExactlyOnce keeps its copy of each transaction in it.
//
// A [Writer] cuts the encoded records of one subtask into segments, which it uploads in the background. It compresses
// them, unless their records are compressed already. At a barrier it returns a [Part], which a checkpoint stores. [Scan]
// reads segments back. The package does not decide when a segment is deleted, except for those that no Part lists.
//
// docs/internals/format/write-ahead.md specifies what is stored.
package segmentlog
