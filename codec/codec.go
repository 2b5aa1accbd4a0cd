// Package codec turns values into bytes and back.
//
// A codec has a format id, a version and, where the bytes do not describe
// themselves, a schema; a snapshot stores all three, so that a restore can
// tell whether it understands what was written.
package codec

import "context"

// Codec encodes and decodes values of T. Implementations are stateless and
// safe for concurrent use.
type Codec[T any] interface {
	// Append appends the encoding of v to dst and returns the extended slice.
	Append(dst []byte, v T) ([]byte, error)
	// Decode decodes a value from exactly src. The value does not alias src.
	Decode(src []byte) (T, error)
	// Format identifies the encoding.
	Format() Format
}

// Format identifies an encoding in snapshots.
type Format struct {
	// ID names the encoding: "int64", "string", "json", "avro".
	ID string `json:"id"`
	// Version counts incompatible changes of the encoding, from 1.
	Version int `json:"version"`
	// Schema describes the encoded form where ID and Version alone do not,
	// for example an Avro schema; empty otherwise.
	Schema string `json:"schema,omitempty"`
	// Size is the number of bytes of every encoded value, 0 if it varies.
	Size int `json:"size,omitempty"`
}

// BatchDecoder is a codec that decodes many values for less than one by one.
type BatchDecoder[T any] interface {
	Codec[T]
	// DecodeBatch appends the values that each of srcs encodes to dst. It
	// decodes all or none: with an error it returns dst as it was, and Decode
	// tells which of srcs is at fault. The values do not alias srcs, but their
	// strings may lie together in one block of memory: who keeps one of them
	// for long keeps all, and had better keep a copy (strings.Clone). Keyed
	// state copies what is put into it.
	DecodeBatch(dst []T, srcs [][]byte) ([]T, error)
}

// Viewer is a codec that can leave out the copy of what it decodes, for
// sources that do not change their bytes afterwards.
type Viewer[T any] interface {
	Codec[T]
	// View returns the codec in a form whose values lie in the bytes that they
	// are decoded from. These must never change then, and stay in memory as a
	// whole for as long as one of the values is kept.
	View() BatchDecoder[T]
}

// ContextBinder is a codec that sends requests to a service, such as a schema
// registry. kafka.Source, kafka.Sink and kafka.KeyedSink bind it to the context of each
// subtask. A wrapper of such a codec should implement ContextBinder too.
type ContextBinder[T any] interface {
	Codec[T]
	// WithContext returns a codec of the same encoding whose requests end with ctx, and
	// which reports slow and failing requests to the job of ctx (connector.NewRetry).
	WithContext(ctx context.Context) Codec[T]
}
