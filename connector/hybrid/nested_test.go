//go:build long

package hybrid_test

import (
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/hybrid"
)

// A chain may be a source of another chain, at any position.
func TestChainInAChain(t *testing.T) {
	two := func(first, middle, last int64) *hybrid.Source[int64] {
		return hybrid.Then(hybrid.New(slice(first, middle)), slice(middle, last))
	}
	for name, chain := range map[string]func() *hybrid.Source[int64]{
		"first": func() *hybrid.Source[int64] { return hybrid.Then(hybrid.New(two(0, 8, 12)), slice(12, 24)) },
		"last":  func() *hybrid.Source[int64] { return hybrid.Then(hybrid.New(slice(0, 12)), two(12, 16, 24)) },
		"middle": func() *hybrid.Source[int64] {
			return hybrid.Then(hybrid.Then(hybrid.New(slice(0, 7)), two(7, 12, 16)), slice(16, 24))
		},
	} {
		t.Run(name, func(t *testing.T) {
			connectortest.TestSource(t, connectortest.SourceSuite[int64, hybrid.Split, hybrid.Enumeration]{
				New:     func() connector.Source[int64, hybrid.Split, hybrid.Enumeration] { return chain() },
				Want:    upTo(24),
				Time:    func(v int64) int64 { return v },
				Timeout: 5 * time.Second,
			})
		})
	}
}

type files = connector.Source[string, file.Split, file.Enumeration]

// impatient is a source whose readers ask for two splits at a time.
type impatient struct{ files }

func (s impatient) NewReader(ctx connector.ReaderContext) (connector.Reader[string, file.Split], error) {
	ctx.RequestSplit()
	return s.files.NewReader(ctx)
}

// A request is in flight while its reader receives NoMoreSplits and another reader's splits come
// back.
func TestRequestAfterNoMoreSplits(t *testing.T) {
	want := strings.Split("abcdefghijklmnopqrst", "")
	fsys := fstest.MapFS{}
	for i, v := range want[:15] {
		fsys["archive/"+v] = &fstest.MapFile{Data: []byte(v), ModTime: time.Unix(int64(i), 0)}
	}
	connectortest.TestSource(t, connectortest.SourceSuite[string, hybrid.Split, hybrid.Enumeration]{
		New: func() connector.Source[string, hybrid.Split, hybrid.Enumeration] {
			archive := impatient{file.Source("archive", file.Lines(), file.In(file.FS(fsys)))}
			return hybrid.Then(hybrid.New[string](files(archive)), datagen.FromSlice(want[15:]))
		},
		Want: want, Timeout: 5 * time.Second,
	})
}
