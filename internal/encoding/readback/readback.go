// Package readback decodes bytes that the job itself has encoded: state, splits, logs and records between processes.
//
// The Decode of a codec validates input, so it fails if an unmarshaler refuses the text of its own zero value, as many
// enumerations do. JSON also fails if the members seem to be meant for other fields, as they do after a change of the
// type. The job may have stored such a value, and must get it back. Every reader of the job's own bytes therefore
// calls [Decode] in place of the codec's method.
package readback

import "runtime"

// Decoder is the part of a codec that this package needs.
type Decoder[T any] interface{ Decode(src []byte) (T, error) }

// Decode is c.Decode, but it does not validate the bytes as input.
func Decode[T any](c Decoder[T], src []byte) (T, error) {
	if own, ok := c.(interface{ ReadBack([]byte) (T, error) }); ok {
		return own.ReadBack(src)
	}
	return c.Decode(src)
}

// maxDepth is the number of calls that InProgress searches. A wrapper of a codec adds about 3.
const maxDepth = 100

// InProgress reports whether its caller runs within a call of Decode. It takes microseconds, so a codec asks only when
// it is about to refuse a value that it could have stored.
//
// A program may wrap a codec, as for compression. The wrapper has no argument to pass on, may copy the bytes, may
// replace errors, and may create the inner codec in each call. What such programs have stored must still open, and only
// the call stack connects the two ends. Do not imitate this where an argument can be added.
func InProgress() bool {
	var calls [maxDepth]uintptr
	frames := runtime.CallersFrames(calls[:runtime.Callers(1, calls[:])])
	own, more := frames.Next()
	for more {
		var caller runtime.Frame
		caller, more = frames.Next()
		if caller.File == own.File { // Decode is the only other function of this file.
			return true
		}
	}
	return false
}
