//go:build long

package jetstream

import (
	"strconv"
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// The suite checks for leaked goroutines, so it cannot run in parallel with other tests.
func TestRealSourceAcceptance(t *testing.T) {
	f := newFixture(t)
	for n, subject := range "aabcdadxcaadddc" {
		f.Put("s."+string(subject), strconv.Itoa(n))
	}
	expect.NoError(t, f.stream.DeleteMsg(t.Context(), 8))
	for name, filters := range map[string][]string{"whole": nil, "filters": {"s.a", "s.b", "s.c", "s.d", "s.none.>"}} {
		t.Run(name, func(t *testing.T) {
			connectortest.TestSource(t, connectortest.SourceSuite[string, Split, Enumeration]{
				New: func() connector.Source[string, Split, Enumeration] {
					return f.source(Subjects(filters...), Until(Latest()))
				},
				Want:   append(numbers(0, 7), numbers(8, 15)...),
				Time:   func(v string) int64 { n, _ := strconv.ParseInt(v, 10, 64); return n },
				Points: 4,
			})
		})
	}
}

func TestRealSinkAcceptance(t *testing.T) {
	t.Parallel()
	connectortest.TestSink(t, func(t *testing.T) connectortest.SinkCase[string, writeahead.Committable] {
		t.Parallel()
		f := newFixture(t)
		return connectortest.SinkCase[string, writeahead.Committable]{
			Sink: func() connector.Sink[string, writeahead.Committable] {
				return Sink("S", "s.out", codec.String(), URL(f.url), BatchSize(8))
			},
			Record: strconv.Itoa,
			Read: func() (got []int, err error) {
				for _, v := range f.Values("S", "s.out") {
					n, err := strconv.Atoi(v)
					if err != nil {
						return nil, err
					}
					got = append(got, n)
				}
				return got, nil
			},
		}
	})
}
