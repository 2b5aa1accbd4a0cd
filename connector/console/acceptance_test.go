package console_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/connector/console"
)

func TestAcceptance(t *testing.T) {
	connectortest.TestSink(t, func(*testing.T) connectortest.SinkCase[int, connector.NoCommit] {
		var out strings.Builder
		return connectortest.SinkCase[int, connector.NoCommit]{
			Sink:   func() connector.Sink[int, connector.NoCommit] { return console.Sink[int](&out, "numbers") },
			Record: func(n int) int { return n },
			Read: func() (numbers []int, err error) {
				for line := range strings.Lines(out.String()) {
					_, value, _ := strings.Cut(strings.TrimSpace(line), "> ")
					n, err := strconv.Atoi(value)
					if err != nil {
						return nil, err
					}
					numbers = append(numbers, n)
				}
				return numbers, nil
			},
		}
	})
}
