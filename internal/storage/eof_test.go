package storage_test

import (
	"errors"
	"fmt"
	"io"
	"net/url"
	"testing"

	"github.com/weirstream/weir/internal/storage"
)

func TestWrapUnexpectedEOF(t *testing.T) {
	for _, end := range []error{io.EOF, io.ErrUnexpectedEOF} {
		err := storage.HideEOF(fmt.Errorf("%w: %w", storage.ErrFatal, &url.Error{Op: "Get", URL: "http://host", Err: end}))
		var request *url.Error
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || !errors.Is(err, storage.ErrFatal) || !errors.As(err, &request) {
			t.Errorf("%v counts as the end of the data, or no longer matches the original error", err)
		}
	}
	if err := storage.HideEOF(storage.ErrPastEnd); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("%v: reading past the end is no longer reported", err)
	}
	if err := storage.HideEOF(nil); err != nil {
		t.Error(err)
	}
}
