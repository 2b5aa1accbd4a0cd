//go:build long

package filesink

import (
	"io"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/gzip"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
)

func TestAcceptance(t *testing.T) {
	onBothStores(t, func(t *testing.T, newOutput func(testing.TB) output) {
		t.Run("closed at barriers", func(t *testing.T) { accept(t, newOutput, false) })
		t.Run("open", func(t *testing.T) { accept(t, newOutput, true, RollAge(time.Hour), RollSize(40)) })
	})
	t.Run("open and compressed", func(t *testing.T) { accept(t, blobOutput, true, RollAge(time.Hour), Compressed(Gzip)) })
}

func accept(t *testing.T, newOutput func(testing.TB) output, delayed bool, opts ...Option) {
	connectortest.TestSink(t, func(t *testing.T) connectortest.SinkCase[int, Committable] {
		t.Parallel()
		out := newOutput(t)
		return connectortest.SinkCase[int, Committable]{
			Sink:    func() connector.Sink[int, Committable] { return New(out.to, JSONLines[int](), opts...) },
			Record:  func(n int) int { return n },
			Delayed: delayed,
			Read: func() (numbers []int, _ error) {
				for name, content := range out.files(false) {
					if strings.HasSuffix(name, ".gz") {
						content = string(must(io.ReadAll(must(gzip.NewReader(strings.NewReader(content))))))
					}
					for line := range strings.Lines(content) {
						numbers = append(numbers, must(strconv.Atoi(strings.TrimSuffix(line, "\n"))))
					}
				}
				return numbers, nil
			},
		}
	})
}
