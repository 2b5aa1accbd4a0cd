package splitreader_test

import (
	"context"
	"path/filepath"
	"slices"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

type WatchSource struct {
	LineSource
	pattern string
	every   time.Duration
}

func Watch(pattern string, every time.Duration) *WatchSource {
	return &WatchSource{pattern: pattern, every: every}
}

// Found is the enumerator's state: all discovered files, and the unassigned files.
type Found struct {
	Known   []string
	Waiting []File
}

func (s *WatchSource) Bounded() bool                       { return false }
func (s *WatchSource) EnumeratorCodec() codec.Codec[Found] { return codec.JSON[Found]() }

func (s *WatchSource) NewEnumerator(ctx connector.EnumeratorContext[File], restored *Found) (connector.Enumerator[File, Found], error) {
	w := &watcher{enumerator: enumerator{ctx: ctx}, source: s}
	if restored != nil {
		w.known, w.waiting = restored.Known, restored.Waiting
	}
	return w, nil
}

type watcher struct {
	enumerator
	source *WatchSource
	known  []string
	asked  []int // readers that are waiting for a file
}

func (w *watcher) Start() error {
	w.ctx.CallAsync(func(context.Context) (any, error) { return filepath.Glob(w.source.pattern) }, w.found, 0, w.source.every)
	return nil
}

func (w *watcher) found(paths any, err error) error {
	if err != nil {
		return err
	}
	for _, p := range paths.([]string) {
		if !slices.Contains(w.known, p) {
			w.known = append(w.known, p)
			w.waiting = append(w.waiting, File{Path: p})
		}
	}
	return w.assign()
}

func (w *watcher) HandleSplitRequest(subtask int, _ string) error {
	w.asked = append(w.asked, subtask)
	return w.assign()
}

// AddReader drops the requests of the failed reader that this reader replaces.
func (w *watcher) AddReader(subtask int) error {
	w.asked = slices.DeleteFunc(w.asked, func(s int) bool { return s == subtask })
	return nil
}

func (w *watcher) assign() error {
	for len(w.asked) > 0 && len(w.waiting) > 0 {
		if err := w.ctx.Assign(w.asked[0], w.waiting[0]); err != nil {
			return err
		}
		w.asked, w.waiting = w.asked[1:], w.waiting[1:]
	}
	for _, subtask := range w.asked {
		if err := w.ctx.Assign(subtask); err != nil { // no work: do not hold back event time
			return err
		}
	}
	return nil
}

func (w *watcher) Snapshot(int64) (Found, error) {
	return Found{slices.Clone(w.known), slices.Clone(w.waiting)}, nil
}

// This source adds the discovery of new files to the source in the example of New.
func Example_discovery() {
	runner.Main("watch", func(job *stream.Job) {
		stream.Print(stream.From(job, "lines", Watch("/data/*.txt", time.Second)), "")
	})
}
