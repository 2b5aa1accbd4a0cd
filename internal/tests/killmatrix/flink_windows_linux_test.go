//go:build long || killpoints

package killmatrix

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"
)

// firstMonday is the beginning of 5 January 1970 in milliseconds.
const firstMonday = 4 * 24 * 3_600_000

// The input arrives in four parts with pauses between them. A worker dies in the second, and the job is rescaled before
// the third.
func TestFlinkWindows(t *testing.T) {
	const keys, perPart = 2000, 25_250 // A part ends within a window.
	f := startFlink(t)
	in := tableInput{T: t, dir: t.TempDir(), random: rand.New(rand.NewPCG(*seed, 0))}
	out := fileOutput{campaign: &campaign{T: t}, dir: in.dir}
	var rows []tableRow
	send := func() {
		from := len(rows)
		for i := from; i < from+perPart; i++ {
			rows = append(rows, tableRow{ID: in.random.Int64N(keys), Ref: firstMonday - 60_000 + int64(i)})
		}
		in.write(fmt.Sprint("in/", from), rows[from:])()
	}
	isRead := func() bool { return out.countLines("batched") >= len(rows) }

	send()
	j := in.submit(f, "-windows", "2")
	j.await("the first part", isRead)
	j.wantNoFailures()
	attempt := j.awaitCheckpoints(2).Attempt
	send()
	signalAll(syscall.SIGKILL, j.awaitChildren(workerRole)[0].pid)
	j.awaitRecovery(attempt)
	j.await("the second part", isRead)
	j.stop(false)

	j = in.submit(f, "-windows", "3")
	for range 2 {
		send()
		j.await("a further part", isRead)
	}
	j.stop(true)
	j.wantNoFailures()
	for name, want := range windowResults(rows) {
		got := readLines[tableRow](out, name)
		if name == "ended" { // It depends on the wall clock which windows have had only early results that were retracted.
			got = slices.DeleteFunc(got, func(r tableRow) bool { return r.Cents == 0 })
		}
		in.wantRows(name, got, want)
	}
}

// windowResults is the model of buildWindows for rows in the order of their times.
func windowResults(rows []tableRow) map[string][]tableRow {
	const second = 1000
	results := map[string][]tableRow{"batched": rows, "retried": rows}
	add := func(name string, r tableRow) { results[name] = append(results[name], r) }
	byKey := map[int64][]tableRow{}
	for _, r := range rows {
		byKey[r.ID] = append(byKey[r.ID], r)
	}
	ended := map[int64]int64{}
	for key, rows := range byKey {
		running := map[int64]int64{}
		for i, r := range rows {
			for later := range int64(3) { // The record's window, and two that may be empty.
				running[r.Ref/second+later] = int64(i + 1)
			}
			isLast := i == len(rows)-1
			if isLast || rows[i+1].Ref > r.Ref+second {
				ended[(r.Ref+second-1)/second]++
			}
			if i == 0 || rows[i-1].Ref/firstMonday != r.Ref/firstMonday {
				add("first", r)
			}
			if isLast || rows[i+1].Ref/firstMonday != r.Ref/firstMonday {
				add("last", r)
			}
		}
		for start, n := range running {
			add("running", tableRow{ID: key, Ref: start * second, Cents: n})
		}
	}
	for start, n := range ended {
		add("ended", tableRow{Ref: start * second, Cents: n})
	}
	return results
}
