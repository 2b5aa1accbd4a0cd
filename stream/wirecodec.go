package stream

import (
	"reflect"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/encoding/readback"
	"github.com/weirstream/weir/internal/encoding/wire"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/declare"
)

// WireCodec sets how values of type T travel between the processes of a job, as on Flink. It applies
// to records and keys of that type, and to values of that type inside other types. Most types need
// none: it is for types that hold an interface, a function, a channel or a lock, or that refer to
// themselves. docs/reference/state-types.md has the rules.
//
// The receiver gets what c decodes, so c must keep all that later operators need. A nil value
// arrives as nil without a call of c. The codec is not used for state, nor in a job that runs in one
// process unless it runs with --check-wire.
//
// A nil codec and a second codec for one type are build errors.
func WireCodec[T any](j *Job, c codec.Codec[T]) {
	if c == nil {
		j.declared().Failf(declare.Site(), "WireCodec: the codec is nil")
		return
	}
	j.declared().AddWireCodec(reflect.TypeFor[T](), c.Format(), wire.Custom{
		Site:   declare.Site(),
		Append: func(dst []byte, p erased.Ref) ([]byte, error) { return c.Append(dst, *erased.As[T](p)) },
		Decode: func(src []byte, p erased.Ref) (err error) {
			*erased.As[T](p), err = readback.Decode(c, src)
			return err
		},
	})
}
