package wire

import (
	"errors"
	"fmt"
	"reflect"
	"runtime/debug"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/gotype/typewalk"
)

const (
	// maxDepth bounds the pointers, slices and maps on a path through a value, and with them the
	// stack of both ends.
	maxDepth = 50_000
	// maxBytes bounds a column. A small value can exceed it, because what it shares is repeated.
	maxBytes = 1 << 30
)

// ErrMalformed marks input that no Codec of the type has written.
var ErrMalformed = errors.New("malformed wire data")

// Custom is a codec of the user, with its type erased. p points to a value of that type.
type Custom struct {
	// Format identifies the encoding.
	Format string
	// Site is the call site that has registered the codec.
	Site   string
	Append func(dst []byte, p erased.Ref) ([]byte, error)
	Decode func(src []byte, p erased.Ref) error
}

// Codec encodes and decodes columns of one type. It is not safe for concurrent use.
type Codec struct {
	root *plan
	enc  encoder
	dec  decoder
}

// Compile returns the codec of t. customs apply to t and to its parts. The error is a
// [*RefusedError].
func Compile(t reflect.Type, customs map[reflect.Type]Custom) (*Codec, error) {
	c := compiler{customs: customs, plans: map[reflect.Type]*plan{}, oneofs: map[reflect.Type][]*typewalk.Node{}}
	n := typewalk.Of(t)
	if r := c.refusal(n, map[reflect.Type]bool{}); r != nil {
		r.Root = t
		return nil, r
	}
	return &Codec{root: c.compile(n)}, nil
}

// MinSize returns the least number of bytes that a value takes. With it a caller checks a count
// before it allocates a column.
func (c *Codec) MinSize() int { return c.root.minSize() }

// Append appends the column of n values that starts at p. A panic of a marshaler or of a custom
// codec becomes an error.
func (c *Codec) Append(dst []byte, p unsafe.Pointer, n int) (out []byte, err error) {
	e := &c.enc
	e.buf, e.start, e.depth = dst, len(dst), 0
	e.zones.reset()
	defer func() {
		e.buf, e.path = nil, nil
		if r := recover(); r != nil {
			out, err = dst, asError(r)
		}
	}()
	e.column(c.root, p, n, c.root.size)
	e.checkSize()
	return e.buf, nil
}

// Decode sets the n values that start at p to the column at the start of src, and returns the rest
// of src. Values with pointers must be zero before. The values do not alias src. After an error they
// are valid but arbitrary.
func (c *Codec) Decode(src []byte, p unsafe.Pointer, n int) (rest []byte, err error) {
	d := &c.dec
	d.src = src
	d.at = 0
	d.unclaimed = len(src)
	d.depth = 0
	d.zones.reset()
	defer func() {
		d.src = nil
		if r := recover(); r != nil {
			rest, err = nil, asError(r)
		}
	}()
	d.claim(uint64(n), c.root.minSize())
	d.column(c.root, p, n, c.root.size)
	return src[d.at:], nil
}

// failure is the panic with which a plan ends. It never leaves the package.
type failure struct{ err error }

func fail(format string, args ...any) { panic(failure{fmt.Errorf(format, args...)}) }

func malformed(what string) { fail("%w: %s", ErrMalformed, what) }

func asError(recovered any) error {
	if f, ok := recovered.(failure); ok {
		return f.err
	}
	return fmt.Errorf("a marshaler or codec must return an error, but it panicked: %v\n%s", recovered, debug.Stack())
}

// at returns the address of value i of a column.
func at(p unsafe.Pointer, i int, stride uintptr) unsafe.Pointer {
	return unsafe.Add(p, uintptr(i)*stride)
}

func bytesAt(p unsafe.Pointer, n uintptr) []byte { return unsafe.Slice((*byte)(p), n) }
