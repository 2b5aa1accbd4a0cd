package logical

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/postgres/internal/client"
)

type item struct {
	ID   int
	Name string
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantFatal(t *testing.T, err error, parts ...string) {
	t.Helper()
	if !errors.Is(err, connector.ErrFatal) {
		t.Fatalf("got %v, want a fatal error with %q", err, parts)
	}
	for _, part := range parts {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("the error lacks %q: %v", part, err)
		}
	}
}

func stored(t testing.TB, name string) []byte {
	data, err := os.ReadFile(filepath.Join("testdata", name))
	must(t, err)
	return data
}

func sourceAt(url string) *Source {
	return NewSource(&client.Dialer{URL: func() string { return url }}, nil)
}
