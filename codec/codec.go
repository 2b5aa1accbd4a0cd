// Package codec encodes values as bytes and decodes them, for state and for the records of
// connectors. For returns the default codec of a type.
//
// Every codec has a Format: an id, a version and, if the bytes are not self-describing, a schema. A
// snapshot stores the Format, so that a restore can check whether it can read the stored bytes.
// Resolve and Migrate read values that were written for an older version of a type, and Untyped
// decodes values without their Go type.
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
	// Version starts at 1 and increases with each incompatible change of the encoding.
	Version int `json:"version"`
	// Schema describes the encoding if ID and Version do not suffice, for example as an Avro
	// schema. Otherwise it is empty.
	Schema string `json:"schema,omitempty"`
	// Size is the number of bytes of every encoded value, 0 if it varies.
	Size int `json:"size,omitempty"`
}

// BatchDecoder is a codec that decodes a batch of values faster than it decodes them one by one.
type BatchDecoder[T any] interface {
	Codec[T]
	// DecodeBatch decodes each element of srcs and appends the values to dst. It is all or nothing:
	// on an error it returns dst unchanged, and the caller can use Decode to find the invalid
	// element.
	//
	// The values do not alias srcs, but their strings may share one block of memory. Retaining one
	// string retains the whole block, so copy long-lived strings with strings.Clone. Keyed state
	// copies the values that it stores.
	DecodeBatch(dst []T, srcs [][]byte) ([]T, error)
}

// Viewer is a codec that can decode without copying. It is for sources that never modify the bytes
// after decoding.
type Viewer[T any] interface {
	Codec[T]
	// View returns a variant of the codec whose decoded values alias the source bytes. The bytes
	// must never be modified afterwards, and their whole buffer stays in memory while any value is
	// retained.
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
