//go:build long

package stored

import (
	"encoding/binary"
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/connector/ratelimit"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// counted adds the number of records to a ranking, in the first 8 bytes of the accumulator.
// It inherits Kind from the aggregator that it embeds.
type counted struct {
	agg.Aggregator[string, []byte, []string]
}

func (c counted) with(acc *[]byte, n uint64, change func(inner *[]byte) error) error {
	inner := slices.Clone((*acc)[8:])
	err := change(&inner)
	*acc = append(binary.BigEndian.AppendUint64((*acc)[:0], binary.BigEndian.Uint64(*acc)+n), inner...)
	return err
}

func (c counted) Init(acc *[]byte) {
	var inner []byte
	c.Aggregator.Init(&inner)
	*acc = append(append((*acc)[:0], make([]byte, 8)...), inner...)
}

func (c counted) Add(acc *[]byte, v string) error {
	return c.with(acc, 1, func(inner *[]byte) error { return c.Aggregator.Add(inner, v) })
}

func (c counted) Merge(acc, other *[]byte) error {
	rest := (*other)[8:]
	return c.with(acc, binary.BigEndian.Uint64(*other), func(inner *[]byte) error { return c.Aggregator.Merge(inner, &rest) })
}

func (c counted) Result(acc *[]byte) ([]string, bool) {
	inner := (*acc)[8:]
	top, ok := c.Aggregator.Result(&inner)
	return append(top, fmt.Sprint("of ", binary.BigEndian.Uint64(*acc))), ok
}

// unlimited lets a reader emit all records. The savepoint has the state of a source with a limit.
type unlimited struct{}

func (u unlimited) Join(connector.ReaderContext) (ratelimit.Share, error) { return u, nil }
func (unlimited) Allow(want int) int                                      { return want }
func (unlimited) Used(int, bool)                                          {}
func (unlimited) CheckpointComplete()                                     {}
func (unlimited) Close()                                                  {}

func longestWords(out *collect.Sink[string]) func(*stream.Job) {
	words := []string{"a", "bbbb", "cc", "ddd"}
	return func(j *stream.Job) {
		j.MaxParallelism(4)
		in := stream.From(j, "in", ratelimit.Limit(datagen.Source(4, func(i int64) string { return words[i] }), unlimited{}))
		longest := counted{agg.TopN(2, func(s string) float64 { return float64(len(s)) }, codec.String())}
		stream.To(stream.RunningAggregate(stream.KeyBy(in, func(string) string { return "all" }), "longest", longest,
			func(_ string, top []string) string { return fmt.Sprint(top) }), "out", out)
	}
}

// 62153cb wrote testdata/wrapper after three words.
func TestSavepointOfAWrappedAggregator(t *testing.T) {
	out := collect.New[string]()
	options := []runner.Option{runner.WithParallelism(1), runner.WithOption("execution.checkpointing.dir", t.TempDir())}
	dir := t.TempDir()
	must(0, os.CopyFS(dir, os.DirFS("testdata/wrapper")))
	if err := runner.Run(t.Context(), "words", longestWords(out), append(options, runner.WithRestore(dir))...); err != nil {
		t.Fatal(err)
	}
	if got, want := out.Values(), []string{"[bbbb ddd of 4]"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
