//go:build long

package async

import (
	"errors"
	"fmt"
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/stream"
)

func TestFailureKeepsItsErrorInJSON(t *testing.T) {
	const want = `{"Record":7,"Err":"lookup: the call timed out",` +
		`"Causes":["*fmt.wrapError lookup: the call timed out","*errors.errorString the call timed out"],"Attempts":2}`
	c, f := codec.JSON[failure](), failure{Record: 7, Err: fmt.Errorf("lookup: %w", stream.ErrAsyncTimeout), Attempts: 2}
	for range 2 { // A decoded failure is written like its original.
		text, err := c.Append(nil, f)
		if err != nil || string(text) != want {
			t.Fatalf("encoded as %s, %v", text, err)
		}
		if f, err = c.Decode(text); err != nil || !errors.Is(f.Err, stream.ErrAsyncTimeout) || errors.Is(f.Err, errPermanent) {
			t.Fatalf("decoded as %+v, %v", f, err)
		}
	}
	text, _ := c.Append(nil, failure{Record: 7})
	if f, err := c.Decode(text); err != nil || f != (failure{Record: 7}) {
		t.Errorf("%s is decoded as %+v, %v", text, f, err)
	}
}
