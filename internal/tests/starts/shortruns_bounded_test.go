//go:build long

package starts

import (
	"fmt"
	"testing"
	"time"

	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// Each state has more than 1 MiB, so no checkpoint replaces it at once for being small. The size of a database
// depends on when its compactions end, so package lsm tests its bound.
func TestCheckpointsStayBoundedThrough30Runs(t *testing.T) {
	const runs, lasts = 30, 8 * time.Millisecond
	with := func(names ...string) operatorOf { return functionIn(0, func(int64) []string { return names }) }
	always := func(runRecord) bool { return true }
	var input [][]runRecord
	for run := range int64(runs) {
		input = append(input, runRecords(run, run%5*50, 50, 4500))
	}
	for name, add := range map[string]operatorOf{
		"values": with("value-ttl", "reducing", "aggregating", "timers"),
		"list":   with("list"),
		"map":    with("map"),
		"raw":    with("value", "raw"),
		"join": func(in stream.Keyed[int64, runRecord]) stream.Stream[string] {
			return stream.IntervalJoin(stream.Connect(in, in), "op", time.Millisecond, lasts, func(a, b runRecord) string {
				return fmt.Sprint(digest(a.Data), digest(b.Data))
			})
		},
		"window": func(in stream.Keyed[int64, runRecord]) stream.Stream[string] {
			first := func(_ int64, _ window.Span, all []runRecord, emit func(string)) error {
				emit(fmt.Sprint(len(all), digest(all[0].Data)))
				return nil
			}
			return stream.Apply(in, "op", window.Sliding(lasts, time.Millisecond), first)
		},
		"pattern": func(in stream.Keyed[int64, runRecord]) stream.Stream[string] {
			pair := pattern.Begin("a", always).Next("b", always).Within(lasts)
			return stream.Match(in, "op", pair, func(_ int64, m pattern.Match[runRecord]) string {
				return fmt.Sprint(digest(m.Records[0].Value.Data))
			})
		},
	} {
		for backend, memory := range map[string]int64{"heap": 0, "lsm in memory": 256 << 20, "lsm on disk": 512 << 10} {
			if backend == "lsm in memory" && name != "values" { // It writes the same files as heap.
				continue
			}
			t.Run(name+" on "+backend, func(t *testing.T) {
				t.Parallel()
				s := newRunSeries(t, memory, input)
				var most int64
				for run := range int64(runs) {
					if now := s.runThrough(run, add); now.subtasks[0].Native == nil {
						most = max(most, now.bytes())
					}
				}
				s.compareWithOneRun(add)
				state := newRunSeries(t, 0, input).runThrough(runs-1, add).bytes()
				if most > 4*state {
					t.Errorf("a checkpoint has %.1f times the size of the state", float64(most)/float64(state))
				}
			})
		}
	}
}
