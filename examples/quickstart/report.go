package main

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"strconv"
	"sync"
	"text/tabwriter"
	"time"
)

// report is the outcome of a run. The --json flag prints it as JSON.
type report struct {
	*verdict
	Restarts    int     `json:"restarts"`
	Kills       int     `json:"kills"`
	Checkpoints int     `json:"checkpoints"`
	Seconds     float64 `json:"seconds"`

	history  history
	onFlink  bool
	produced int
}

func newReport(v *verdict, h history, onFlink bool, produced int, took time.Duration) *report {
	return &report{
		verdict: v, history: h, onFlink: onFlink, produced: produced,
		Restarts: h.restarts(), Kills: h.kills, Checkpoints: h.checkpoints,
		Seconds: math.Round(took.Seconds()*10) / 10,
	}
}

// replayed returns a lower bound for the number of records that were read again. It misses the
// records that a killed process read after its last progress event.
func (r *report) replayed() int { return max(0, int(r.history.records())-r.produced) }

func (r *report) write(w io.Writer, asJSON bool) error {
	if err := r.writeTable(w); err != nil || !asJSON {
		return err
	}
	return json.NewEncoder(w).Encode(r)
}

func (r *report) writeTable(w io.Writer) error {
	for _, e := range r.examples {
		fmt.Fprintln(w, "  "+e)
	}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	row := func(name string, n int, note string) {
		fmt.Fprintf(t, "  %s\t%9s\t%s\n", name, thousands(n), note)
	}
	fmt.Fprintln(t)
	if r.onFlink {
		row("operator errors", r.history.failures-r.Kills, "Flink restarted the job")
		row("kills", r.Kills, "SIGKILL of a worker process; Flink restarted the job")
	} else {
		row("operator errors", r.history.failures, "the job restarted within its process")
		row("kills", r.Kills, "SIGKILL, followed by the same command")
	}
	row("restarts", r.Restarts, "")
	row("checkpoints", r.Checkpoints, "completed")
	row("records replayed", r.replayed(), "read again after a restart (lower bound)")
	fmt.Fprintln(t)
	row("expected", r.Expected, "window results and late records")
	row("got", r.Got, fmt.Sprintf("including %s late records", thousands(r.Late)))
	row("lost", r.Lost, "")
	row("duplicated", r.Duplicated, "")
	row("wrong", r.Wrong, "wrong count, percentile off by more than 1 %, or unexpected record")
	fmt.Fprintln(t)
	word := "EXACT"
	if !r.exact() {
		word = "NOT EXACT"
	}
	fmt.Fprintf(t, "  %s, in %.1f s\n", word, r.Seconds)
	return t.Flush()
}

// newLogf returns a function that prints a progress line, prefixed with the seconds since began.
// The function is safe for concurrent use.
func newLogf(w io.Writer, began time.Time) func(string, ...any) {
	var mu sync.Mutex
	return func(format string, args ...any) {
		mu.Lock()
		defer mu.Unlock()
		fmt.Fprintf(w, "%6.1f s  %s\n", time.Since(began).Seconds(), fmt.Sprintf(format, args...))
	}
}

// thousands formats n with commas, as in 1,234,567.
func thousands(n int) string {
	s := strconv.Itoa(n)
	for i := len(s) - 3; i > 0 && s[i-1] != '-'; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}
