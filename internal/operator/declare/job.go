package declare

import (
	"errors"
	"fmt"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/encoding/wire"
	"github.com/weirstream/weir/internal/engine/graph"
)

// Job collects the nodes of a job and the mistakes in their declarations. The zero value is an empty job.
type Job struct {
	// Executable replaces the checksum of the executable unless it is empty, so that a test can stand for several.
	Executable string
	// Flags is a checksum of the job's own flags. It is empty in a program that embeds the job, where any part of the
	// command line may be one.
	Flags string

	nodes []*graph.Node
	calls []*Call
	errs  []error
	// warnings is graph.Graph.BuildWarnings.
	warnings []string
	// failureTags holds the side outputs that stream.FailuresTo has declared.
	failureTags map[port]FailureTag
	// wireCodecs is graph.Graph.WireCodecs.
	wireCodecs map[reflect.Type]any
}

// Build validates the job and returns its graph. The error joins all mistakes.
func (j *Job) Build(name string) (*graph.Graph, error) {
	g := &graph.Graph{Job: name, Nodes: j.nodes, WireCodecs: j.wireCodecs}
	g.BuildWarnings = j.warnings
	g.DropImpossibleLoads()
	errs := slices.Clone(j.errs)
	for _, c := range j.calls {
		errs = append(errs, c.untaken()...)
	}
	if err := errors.Join(append(errs, g.Validate())...); err != nil {
		return nil, err
	}
	return g, nil
}

// Failf records a mistake at a call site in the user's program.
func (j *Job) Failf(site, format string, args ...any) {
	j.refuseZero(site)
	j.errs = append(j.errs, fmt.Errorf("%s: %w", site, fmt.Errorf(format, args...)))
}

// Warnf records a call that is legal but likely a mistake.
func (j *Job) Warnf(site, format string, args ...any) {
	j.warnings = append(j.warnings, site+": "+fmt.Sprintf(format, args...))
}

// refuseZero panics if j is nil. That is the job of a zero Stream, which has nowhere to record an
// error for Build.
func (j *Job) refuseZero(site string) {
	if j == nil {
		panic(fmt.Sprintf("%s: a zero Stream or Keyed is used: streams come from stream.From and from transformations", site))
	}
}

// AddWireCodec implements stream.WireCodec.
func (j *Job) AddWireCodec(t reflect.Type, f codec.Format, c wire.Custom) {
	if first, ok := j.wireCodecs[t].(wire.Custom); ok {
		j.Failf(c.Site, "WireCodec: type %v already has a codec from %s; remove one of the calls", t, first.Site)
		return
	}
	if j.wireCodecs == nil {
		j.wireCodecs = map[reflect.Type]any{}
	}
	c.Format = fmt.Sprintf("%q version %d", f.ID, f.Version)
	j.wireCodecs[t] = c
}

// builders lists the packages that call stream on behalf of the user.
var builders = []string{
	"weirstream/weir/internal/operator/", "weirstream/weir/stream.", "weirstream/weir/streamtest.", "weirstream/weir/table.", "weirstream/weir/connector/postgres.",
}

// Site returns the file and line of the first caller outside the builders.
func Site() string {
	pc := make([]uintptr, 32)
	frames := runtime.CallersFrames(pc[:runtime.Callers(2, pc)])
	for {
		f, more := frames.Next()
		if !slices.ContainsFunc(builders, func(p string) bool { return strings.Contains(f.Function, p) }) || strings.HasSuffix(f.File, "_test.go") {
			return fmt.Sprintf("%s:%d", filepath.Base(f.File), f.Line)
		}
		if !more {
			return "unknown"
		}
	}
}

// Handle is embedded in stream.Job. It gives package table the Job, and the conversions of options, without
// a public name.
type Handle[O Options] struct{ job Job }

func (h *Handle[O]) open() (*Job, Options) { return &h.job, *new(O) }

// Options converts between a stream.Option and an Option. Package stream implements it.
type Options interface {
	// Unwrap takes a []stream.Option, and Wrap returns a stream.Option.
	Unwrap(opts any) []Option
	Wrap(o Option) any
}

// Open returns the contents of a *stream.Job.
func Open(job interface{ open() (*Job, Options) }) (*Job, Options) { return job.open() }
