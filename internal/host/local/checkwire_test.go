//go:build long

package local_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/console"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/connector/hybrid"
	"github.com/weirstream/weir/connector/ratelimit"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/stream"
)

// checkedWire would restart after an error that is not fatal.
var checkedWire = local.Options{Parallelism: 2, CheckWire: true, Restart: soon}

type parcel struct {
	Content any
	Next    *parcel
}

// parcelJob sends one parcel between two stages, and collects its content with its type.
func parcelJob(p *parcel, out *collect.Sink[string]) func(*stream.Job) {
	return func(j *stream.Job) {
		parcels := stream.Map(stream.FromSlice(j, "in", []string{""}), func(string) *parcel { return p })
		stream.To(stream.Map(stream.Rebalance(parcels), func(p *parcel) string { return fmt.Sprintf("%T %[1]v", p.Content) }), "out", out)
	}
}

func withJSONForAny(build func(*stream.Job)) func(*stream.Job) {
	return func(j *stream.Job) {
		stream.WireCodec(j, codec.JSON[any]())
		build(j)
	}
}

func TestCheckWireRefusesAType(t *testing.T) {
	j := stream.NewJob("test")
	parcelJob(nil, collect.New[string]())(j)
	g, err := j.Build()
	if err != nil {
		t.Fatal(err)
	}
	_, err = local.New(g, checkedWire)
	expect.Error(t, err, "checkwire_test.go:", "Content (interface {}) is an interface", "stream.WireCodec")
	withJSONForAny(withJSONForAny(func(j *stream.Job) { stream.WireCodec[any](j, nil) }))(j)
	_, err = j.Build()
	expect.Error(t, err, "already has a codec from checkwire_test.go:", "the codec is nil")
}

func TestWireCodecAppliesOnlyWithCheckWire(t *testing.T) {
	t.Parallel()
	for check, content := range map[bool]string{false: "int 7", true: "float64 7"} {
		out := collect.New[string]()
		launch(t, t.TempDir(), local.Options{CheckWire: check}, withJSONForAny(parcelJob(&parcel{Content: 7}, out))).end()
		want(t, "contents", out.Values(), content)
	}
}

func TestCheckWireFailsOnACycle(t *testing.T) {
	t.Parallel()
	p := &parcel{}
	p.Next = p
	err := launch(t, t.TempDir(), checkedWire, withJSONForAny(parcelJob(p, collect.New[string]()))).result()
	expect.Error(t, err, "cannot send a record", "refers to itself")
}

func TestAsyncFailureCrossesTheWire(t *testing.T) {
	t.Parallel()
	out := collect.New[string]()
	launch(t, t.TempDir(), checkedWire, func(j *stream.Job) {
		tag := stream.NewTag[stream.AsyncFailure[string]]("failures")
		results := stream.AsyncMap(stream.FromSlice(j, "in", []string{"a"}), "call", func(context.Context, string) (string, error) {
			return "", fmt.Errorf("lookup: %w", io.EOF)
		}, stream.AsyncFailuresTo(tag))
		stream.To(stream.Map(stream.Rebalance(stream.SideOutput(results, tag)), func(f stream.AsyncFailure[string]) string {
			return fmt.Sprintf("%s, %v, %t, %d", f.Record, f.Err, errors.Is(f.Err, io.EOF), f.Attempts)
		}), "out", out)
	}).end()
	want(t, "failures", out.Values(), "a, lookup: EOF, true, 1")
}

// greeting is a source that is bound to its process. Its readers send an event, for which it has no
// codec.
type greeting struct{ *datagen.Sequence[string] }

func (greeting) InProcess() (string, bool) { return "it greets", true }

func (g greeting) NewReader(ctx connector.ReaderContext) (connector.Reader[string, datagen.Split], error) {
	ctx.SendEvent("hello")
	return g.Sequence.NewReader(ctx)
}

// wrapped reads a plain source and then last, through two wrappers.
func wrapped(j *stream.Job, last connector.Source[string, datagen.Split, datagen.Enumeration]) stream.Stream[string] {
	chain := hybrid.Then(hybrid.New(datagen.FromSlice([]string{"a"})), last)
	return stream.From(j, "in", ratelimit.Limit(chain, ratelimit.PerSecond(1e6)))
}

func TestCheckWireEncodesEvents(t *testing.T) {
	t.Parallel()
	out, last := collect.New[string](), datagen.FromSlice([]string{"b"})
	launch(t, t.TempDir(), checkedWire, func(j *stream.Job) { stream.To(wrapped(j, last), "out", out) }).end()
	want(t, "records", out.Values(), "a", "b")

	for _, source := range []func(*stream.Job) stream.Stream[string]{
		func(j *stream.Job) stream.Stream[string] { return wrapped(j, greeting{last}) },
		func(j *stream.Job) stream.Stream[string] { return stream.From(j, "in", greeting{last}) },
	} {
		err := launch(t, t.TempDir(), checkedWire, func(j *stream.Job) { stream.To(source(j), "out", out) }).result()
		expect.Error(t, err, `source "in" cannot send an event`, "local_test.greeting has no EventCodec", "implement connector.EventCodec")
	}
}

func TestInProcessConnectors(t *testing.T) {
	j := stream.NewJob("test")
	s := stream.Union(wrapped(j, greeting{datagen.FromSlice([]string{})}), stream.FromSlice(j, "slice", []string{}))
	stream.To(s, "collect", collect.New[string]())
	stream.To(s, "buffer", console.Sink[string](&strings.Builder{}, ""))
	stream.Print(s, "")
	g, err := j.Build()
	if err != nil {
		t.Fatal(err)
	}
	var bound []string
	for _, n := range g.Nodes {
		if reason, ok := stage.InProcess(n); ok && reason != "" {
			bound = append(bound, n.ID)
		}
	}
	want(t, "connectors", bound, "in", "collect", "buffer")
}
