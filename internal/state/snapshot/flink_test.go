package snapshot

import (
	"errors"
	"strings"
	"testing"
)

func TestMetadataOfFlinkNamesWeirsSavepoint(t *testing.T) {
	_, err := DecodeMetadata([]byte{0x49, 0x60, 0x67, 0x2d, 0, 0, 0, 6})
	if !errors.Is(err, ErrNotSnapshot) || !strings.Contains(err.Error(), "PATH-weir") {
		t.Errorf("got %v", err)
	}
}
