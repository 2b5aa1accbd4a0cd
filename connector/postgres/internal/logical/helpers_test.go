package logical

import (
	"os"
	"path/filepath"
	"testing"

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

func stored(t testing.TB, name string) []byte {
	data, err := os.ReadFile(filepath.Join("testdata", name))
	must(t, err)
	return data
}

func sourceAt(url string) *Source {
	return NewSource(&client.Dialer{URL: func() string { return url }}, nil)
}
