//go:build long

package twophase_test

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/connector/twophase"
)

type handle = twophase.Committable[string]

func TestExampleSink(t *testing.T) {
	connectortest.TestSink(t, func(t *testing.T) connectortest.SinkCase[string, handle] {
		dir := t.TempDir() // Each subtest needs an empty destination.
		return connectortest.SinkCase[string, handle]{
			Sink:   func() connector.Sink[string, handle] { return Sink(dir) },
			Record: strconv.Itoa,
			Read:   func() ([]int, error) { return read(dir) },
		}
	})
}

// read returns the numbers in all committed files, with duplicates.
func read(dir string) (numbers []int, err error) {
	paths, err := filepath.Glob(filepath.Join(dir, "*.txt"))
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		for line := range strings.FieldsSeq(string(text)) {
			n, err := strconv.Atoi(line)
			if err != nil {
				return nil, err
			}
			numbers = append(numbers, n)
		}
	}
	return numbers, err
}
