package entry

import "github.com/weirstream/weir/internal/gotype/erased"

// Encoding encodes and decodes the values of a field that a built-in operator stores by itself. One
// goroutine owns it.
type Encoding interface {
	Type() *erased.Type
	// Encode returns the snapshot encoding of *v, which is valid until the next call or a change of *v.
	Encode(v erased.Ref) ([]byte, error)
	// Decode sets the zero value *v to the value that src encodes. The value does not alias src.
	Decode(src []byte, v erased.Ref) error
}

// Refusal is an error of Field.Convert that names its own remedy.
type Refusal string

func (r Refusal) Error() string { return string(r) }
