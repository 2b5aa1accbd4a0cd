package codec

import (
	"errors"
	"reflect"
	"strings"

	"github.com/weirstream/weir/internal/gotype/jsonfields"
)

// StrictJSON is like [JSON], and has the same Format, but Decode returns an error that names the
// tag to add in these cases:
//
//   - At any depth, a field stays zero only because its name differs from the name of a member in
//     underscores, hyphens or spaces, as UserID does from user_id.
//   - T is a struct or a pointer to a struct, and the document has members, but none of them
//     matches a field, as for a record inside an envelope.
//
// Other unknown or missing members are accepted, so that producers can add members. Types with an
// UnmarshalJSON method are not checked. The check is a second pass over each document.
func StrictJSON[T any]() Codec[T] {
	return strictJSON[T]{(*batched[T])(jsonCoder(reflect.TypeFor[T]())), jsonfields.NewChecker(reflect.TypeFor[T]())}
}

type strictJSON[T any] struct {
	BatchDecoder[T]
	checker *jsonfields.Checker
}

func (c strictJSON[T]) Decode(src []byte) (zero T, _ error) {
	v, err := c.BatchDecoder.Decode(src)
	if err == nil {
		err = checkMembers(c.checker, src)
	}
	if err != nil {
		return zero, err
	}
	return v, nil
}

func (c strictJSON[T]) DecodeBatch(dst []T, srcs [][]byte) ([]T, error) {
	out, err := c.BatchDecoder.DecodeBatch(dst, srcs)
	for i := 0; err == nil && i < len(srcs); i++ {
		err = checkMembers(c.checker, srcs[i])
	}
	if err != nil {
		return dst, err
	}
	return out, nil
}

func checkMembers(c *jsonfields.Checker, src []byte) error {
	var texts []string
	for _, m := range c.Check(src) {
		texts = append(texts, m.Text)
	}
	if texts == nil {
		return nil
	}
	return errors.New("decode json: " + strings.Join(texts, "; "))
}
