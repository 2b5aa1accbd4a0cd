package logical

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/weirstream/weir/connector/postgres/internal/client"
	"github.com/weirstream/weir/internal/testutil/expect"
)

type item struct {
	ID   int
	Name string
}

func stored(t testing.TB, name string) []byte {
	data, err := os.ReadFile(filepath.Join("testdata", name))
	expect.NoError(t, err)
	return data
}

func sourceAt(url string) *Source {
	return NewSource(&client.Dialer{URL: func() string { return url }}, nil)
}
