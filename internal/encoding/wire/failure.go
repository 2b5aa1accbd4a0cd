package wire

import (
	"encoding/binary"

	"github.com/weirstream/weir/internal/encoding/errorcopy"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// isFailureCause reports whether f is the field Err of stream.Failure or stream.AsyncFailure and has no
// custom codec. It is the only interface that travels, because the user cannot change the type that holds it.
func (c *compiler) isFailureCause(n *typewalk.Node, f typewalk.Field) bool {
	_, custom := c.customs[f.Type]
	return !custom && errorcopy.IsFailureCause(n.Type, f.Name)
}

func errorCodec() Custom { return Custom{Format: "error", Append: appendError, Decode: decodeError} }

func appendError(dst []byte, p erased.Ref) ([]byte, error) {
	e, err := errorcopy.Of(*erased.As[error](p))
	if err != nil {
		fail("%v", err)
	}
	for _, s := range append([]string{e.Message}, e.Causes...) {
		dst = append(binary.AppendUvarint(dst, uint64(len(s))), s...)
	}
	return dst, nil
}

func decodeError(src []byte, p erased.Ref) error {
	d := decoder{src: src}
	e := &errorcopy.Error{Message: string(d.take(d.uvarint()))}
	for d.at < len(src) {
		e.Causes = append(e.Causes, string(d.take(d.uvarint())))
	}
	*erased.As[error](p) = e
	return nil
}
