//go:build long

package local_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// latin1Counters has counters whose names are not UTF-8.
type latin1Counters struct{ process func() error }

func (latin1Counters) Open(r *stream.Runtime) error {
	r.Counter("caf\xe9")(1)
	r.Counter("caf\xe8")(1)
	r.Counter(`caf\xe8`)(1) // This is the escaped form of the previous name.
	return nil
}

func (f latin1Counters) Process(*stream.Ctx[string, string], string) error { return f.process() }

func keysJob(t *testing.T, registry *prometheus.Registry, process func() error, keys ...string) *local.Job {
	return jobtest.Job(t, local.Options{Parallelism: 1, Registerer: registry, Restart: checkpoint.None{}}, func(j *stream.Job) {
		keyed := stream.KeyBy(stream.FromSlice(j, "in", keys), func(s string) string { return s })
		stream.To(stream.Process(keyed, "op", func(*state.Registry) latin1Counters { return latin1Counters{process} }), "out", connector.Discard[string]())
	})
}

func TestKeyInAnErrorIsEscaped(t *testing.T) {
	t.Parallel()
	refuse := func() error { return errors.New("refused") }
	if err := keysJob(t, prometheus.NewRegistry(), refuse, "a\n\x1b[2J").Run(t.Context()); err == nil || !strings.Contains(err.Error(), `key a\n\x1b[2J: refused`) {
		t.Errorf("got %q", err)
	}
}

func TestMetricNameThatIsNotUTF8(t *testing.T) {
	t.Parallel()
	registry := prometheus.NewRegistry()
	var text string
	gather := func() error {
		families, err := registry.Gather()
		text = fmt.Sprint(families)
		return err
	}
	if err := keysJob(t, registry, gather, "a").Run(t.Context()); err != nil || !strings.Contains(text, `caf\\xe9`) || !strings.Contains(text, `caf\\xe8`) {
		t.Errorf("error %v, metrics %s", err, text)
	}
}
