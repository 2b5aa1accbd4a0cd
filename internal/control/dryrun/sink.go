package dryrun

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"sync"

	"github.com/weirstream/weir/internal/control/setaside"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
)

// Redirect replaces every sink of g, including the sinks for bad records, with a file in d. It returns
// an error for each source from which a dry run would take the records of the production job.
func (d Dir) Redirect(g *graph.Graph) error {
	var errs []error
	for _, n := range g.Nodes {
		n.Failures.Table, n.Failures.Topic = "", ""
		if n.Role == graph.Source && !n.Abilities().CanRewind() {
			errs = append(errs, fmt.Errorf("%s: source %q cannot rewind, so a dry run would take records away from the production job: rehearse with a source that can, such as Kafka", n.Site, n.ID))
		}
		if n.Role == graph.Sink {
			out := &output{job: g.Job, path: filepath.Join(string(d), url.PathEscape(n.ID)+".jsonl")}
			n.Body = n.Body.(stage.Redirector).Redirect(out.open)
			n.Options = map[string]string{"dry run": out.path}
		}
	}
	return errors.Join(errs...)
}

// output is the file of one sink.
type output struct {
	job, path string
	// mu keeps the lines of the subtasks apart.
	mu sync.Mutex
}

func (o *output) open() (stage.RecordWriter, error) {
	f, err := os.OpenFile(o.path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o660)
	return &writer{output: o, file: f}, err
}

// writer appends each batch at once, so that the file can be read while the job runs.
type writer struct {
	*output
	file  *os.File
	lines []byte
}

func (w *writer) WriteRecords(pointer func(int) any, times []int64) error {
	w.lines = w.lines[:0]
	for i, at := range times {
		line, err := setaside.EncodeRecord(w.job, pointer(i), at)
		if err != nil {
			return err
		}
		w.lines = append(append(w.lines, line...), '\n')
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	_, err := w.file.Write(w.lines)
	return err
}

func (w *writer) Close() error { return w.file.Close() }
