package codec

import "unsafe"

func (text[T]) View() BatchDecoder[T] { return textView[T]{} }

func (blob[T]) View() BatchDecoder[T] { return blobView[T]{} }

// textView decodes strings that alias the source bytes.
type textView[T any] struct{ text[T] }

func (textView[T]) Decode(src []byte) (T, error) {
	return as[T](unsafe.String(unsafe.SliceData(src), len(src))), nil
}

func (c textView[T]) DecodeBatch(dst []T, srcs [][]byte) ([]T, error) {
	for _, src := range srcs {
		v, _ := c.Decode(src)
		dst = append(dst, v)
	}
	return dst, nil
}

// blobView decodes slices that alias the source bytes. They have no spare capacity, so appending to
// a value cannot overwrite the next value.
type blobView[T any] struct{ blob[T] }

func (blobView[T]) Decode(src []byte) (T, error) {
	if src == nil {
		src = []byte{}
	}
	return as[T](src[:len(src):len(src)]), nil
}

func (c blobView[T]) DecodeBatch(dst []T, srcs [][]byte) ([]T, error) {
	for _, src := range srcs {
		v, _ := c.Decode(src)
		dst = append(dst, v)
	}
	return dst, nil
}
