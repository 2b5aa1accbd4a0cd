package wire

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"syscall"
	"testing"

	"github.com/weirstream/weir/internal/gotype/erased"
)

func TestErrorKeepsMessageAndCauses(t *testing.T) {
	sent := fmt.Errorf("lookup: %w", errors.Join(io.EOF, &fs.PathError{Op: "open", Path: "x", Err: syscall.ENOENT}))
	got := sent
	for hop := range 2 {
		data, err := appendError(nil, erased.RefTo(&got))
		if err == nil {
			err = decodeError(data, erased.RefTo(&got))
		}
		if err != nil || got.Error() != sent.Error() {
			t.Fatalf("hop %d: got %v, %v", hop, got, err)
		}
		for _, target := range []error{io.EOF, syscall.ENOENT, fs.ErrNotExist, fs.ErrExist, io.ErrUnexpectedEOF} {
			if errors.Is(got, target) != errors.Is(sent, target) {
				t.Errorf("hop %d: errors.Is differs for %v", hop, target)
			}
		}
	}
}
