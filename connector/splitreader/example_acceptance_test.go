//go:build long

package splitreader_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
)

func TestExampleSource(t *testing.T) {
	dir := t.TempDir()
	var paths []string
	for name, text := range map[string]string{"a": "1\n2\n3\n4\n", "b": "5\n", "c": "6\n7\n8"} {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		paths = append(paths, path)
	}
	connectortest.TestSource(t, connectortest.SourceSuite[string, File, []File]{
		New:  func() connector.Source[string, File, []File] { return Source(paths...) },
		Want: []string{"1", "2", "3", "4", "5", "6", "7", "8"},
	})
}
