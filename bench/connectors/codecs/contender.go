package main

import (
	"bytes"
	"log"
	"slices"

	"github.com/weirstream/weir/codec"
)

// contender is one way to encode or to decode.
type contender struct {
	name string
	// pass handles each record once.
	pass func()
}

// encoding returns a contender that appends the values of each batch to one buffer, as a sink does.
func encoding[T any](name string, values []T, appendTo func(dst []byte, v *T) ([]byte, error)) contender {
	var buffer []byte
	return contender{name, func() {
		for batch := range slices.Chunk(values, batchSize) {
			buffer = buffer[:0]
			for i := range batch {
				var err error
				buffer, err = appendTo(buffer, &batch[i])
				must(err)
			}
		}
	}}
}

func encodingBy[T any](name string, values []T, c codec.Codec[T]) contender {
	return encoding(name, values, func(dst []byte, v *T) ([]byte, error) { return c.Append(dst, *v) })
}

// batchDecoder has the contract of DecodeBatch in codec.BatchDecoder.
type batchDecoder[T any] func(dst []T, srcs [][]byte) ([]T, error)

// decoding returns a contender that decodes each batch into one slice, as a source does. It first checks that the values are right.
func decoding[T any](name string, want []T, srcs [][]byte, decode batchDecoder[T]) contender {
	got, err := decode(nil, srcs)
	must(err)
	if !slices.EqualFunc(marshalAll(got), marshalAll(want), bytes.Equal) {
		log.Fatalf("%s decodes other values than were encoded", name)
	}
	values := make([]T, 0, batchSize)
	return contender{name, func() {
		for batch := range slices.Chunk(srcs, batchSize) {
			_, err := decode(values, batch)
			must(err)
		}
	}}
}

// oneByOne decodes each record in place, into a zero value.
func oneByOne[T any](unmarshal func(src []byte, v any) error) batchDecoder[T] {
	return func(dst []T, srcs [][]byte) ([]T, error) {
		for _, src := range srcs {
			var zero T
			dst = append(dst, zero)
			if err := unmarshal(src, &dst[len(dst)-1]); err != nil {
				return nil, err
			}
		}
		return dst, nil
	}
}

func byDecode[T any](c codec.Codec[T]) batchDecoder[T] {
	return oneByOne[T](func(src []byte, v any) (err error) {
		*v.(*T), err = c.Decode(src)
		return err
	})
}

func encodeAll[T any](c codec.Codec[T], values []T) (srcs [][]byte) {
	for _, v := range values {
		src, err := c.Append(nil, v)
		must(err)
		srcs = append(srcs, bytes.Clone(src))
	}
	return srcs
}
