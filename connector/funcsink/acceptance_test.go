package funcsink

import (
	"context"
	"maps"
	"slices"
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/connector/writeahead"
)

func TestAcceptance(t *testing.T) {
	connectortest.TestSink(t, func(*testing.T) connectortest.SinkCase[int, connector.NoCommit] {
		s := &service{}
		return connectortest.SinkCase[int, connector.NoCommit]{
			Sink:   func() connector.Sink[int, connector.NoCommit] { return New(s.write, BatchSize(3)) },
			Record: func(n int) int { return n },
			Read:   s.read,
		}
	})
}

func TestAcceptanceWithUpserts(t *testing.T) {
	connectortest.TestSink(t, func(*testing.T) connectortest.SinkCase[int, connector.NoCommit] {
		table := map[int]bool{}
		upsert := func(_ context.Context, batch []int) error {
			for _, n := range batch {
				table[n] = true
			}
			return nil
		}
		return connectortest.SinkCase[int, connector.NoCommit]{
			Sink:       func() connector.Sink[int, connector.NoCommit] { return New(upsert) },
			Record:     func(n int) int { return n },
			Read:       func() ([]int, error) { return slices.Collect(maps.Keys(table)), nil },
			Idempotent: true,
		}
	})
}

func TestAcceptanceOfWriteAhead(t *testing.T) {
	connectortest.TestSink(t, func(*testing.T) connectortest.SinkCase[int, writeahead.Committable] {
		s, attempts := &service{}, 0
		return connectortest.SinkCase[int, writeahead.Committable]{
			Sink: func() connector.Sink[int, writeahead.Committable] {
				attempts++
				return WriteAhead(codec.Int(), s.write, BatchSize(1+attempts%3))
			},
			Record: func(n int) int { return n },
			Read:   s.read,
		}
	})
}
