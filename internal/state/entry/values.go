package entry

// Values encodes and decodes the values of a field that a built-in operator stores by itself. One
// goroutine owns it.
type Values[T any] interface {
	// Encode returns the snapshot encoding of *v, which is valid until the next call.
	Encode(v *T) ([]byte, error)
	// Decode sets the zero value *v to the value that src encodes. The value does not alias src.
	Decode(src []byte, v *T) error
}

// Refusal is an error of Field.Convert that names its own remedy.
type Refusal string

func (r Refusal) Error() string { return string(r) }
