package collect_test

import (
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/connectortest"
)

func TestAcceptance(t *testing.T) {
	for name, newSink := range map[string]func() *collect.Sink[int]{
		"AtLeastOnce": collect.New[int],
		"ExactlyOnce": collect.NewExactlyOnce[int],
	} {
		t.Run(name, func(t *testing.T) {
			connectortest.TestSink(t, func(t *testing.T) connectortest.SinkCase[int, collect.Committable] {
				sink := newSink() // The sink is also the destination, so all attempts share it.
				t.Cleanup(func() {
					if n := sink.Prepared(); n > 0 {
						t.Errorf("%d transactions were neither committed nor aborted", n)
					}
				})
				return connectortest.SinkCase[int, collect.Committable]{
					Sink:   func() connector.Sink[int, collect.Committable] { return sink },
					Record: func(n int) int { return n },
					Read:   func() ([]int, error) { return sink.Values(), nil },
				}
			})
		})
	}
}
