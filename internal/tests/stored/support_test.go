//go:build long

package stored

import (
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/stream"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func codecOf[T any]() codec.Codec[T] { return must(codec.For[T]()) }

func keepFirst[T any](a, _ T) T { return a }

func oneKey[T any](in stream.Stream[T]) stream.Keyed[int, T] {
	return stream.KeyBy(in, func(T) int { return 0 })
}

func wantLines(t *testing.T, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func wantParts(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in:\n%s", part, text)
		}
	}
}
