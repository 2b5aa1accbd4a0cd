package typewalk

import (
	"fmt"
	"io"
	"reflect"
	"testing"
	"time"
	"unsafe"
)

func TestBindCallsFunctionsWhoseStructsHaveGrown(t *testing.T) {
	type (
		input struct {
			_       struct{}
			Message fmt.Stringer
			Buf     []byte
			Flags   uint8
		}
		grownInput struct {
			Message fmt.Stringer
			Added   int
			Buf     []byte
			Flags   uint8
		}
		grownOutput struct {
			Added int
			Buf   []byte
		}
	)
	var message fmt.Stringer = time.Second
	for _, fn := range []any{
		func(in input) (marshalOutput, error) {
			return marshalOutput{fmt.Append(in.Buf, in.Message, 0, in.Flags)}, io.EOF
		},
		func(in grownInput) (grownOutput, error) {
			return grownOutput{1, fmt.Append(in.Buf, in.Message, in.Added, in.Flags)}, io.EOF
		},
	} {
		var call func(marshalInput) (marshalOutput, error)
		bind(&call, reflect.ValueOf(fn))
		out, err := call(marshalInput{*(*foreign)(unsafe.Pointer(&message)), []byte("> "), 3})
		if string(out.Buf) != "> 1s 0 3" || err == nil {
			t.Errorf("%T: got %q, %v", fn, out.Buf, err)
		}
	}
}
