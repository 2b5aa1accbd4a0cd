//go:build long || killpoints

package killmatrix

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/table"
)

const tableRegions = 20

// tableInput writes the input of buildTables, and computes the results.
type tableInput struct {
	*testing.T
	dir               string
	random            *rand.Rand
	orders, customers map[int64]tableRow
}

func (in tableInput) must(err error) {
	in.Helper()
	if err != nil {
		in.Fatal(err)
	}
}

// write writes a file that is too new for the job until release is called.
func (in tableInput) write(name string, rows []tableRow) (release func()) {
	var lines bytes.Buffer
	for _, r := range rows {
		in.must(json.NewEncoder(&lines).Encode(r))
	}
	path := filepath.Join(in.dir, name)
	in.must(os.MkdirAll(filepath.Dir(path), 0o755))
	in.must(os.WriteFile(path, lines.Bytes(), 0o644))
	return func() { in.must(os.Chtimes(path, time.Time{}, time.Now().Add(-2*time.Hour))) }
}

func (in tableInput) change(rows map[int64]tableRow, keys, refs int64) (changes []tableRow) {
	for range keys {
		r := tableRow{1 + in.random.Int64N(keys), in.random.Int64N(refs), in.random.Int64N(1000), in.random.IntN(5) == 0}
		rows[r.ID], changes = r, append(changes, r)
	}
	return changes
}

func (in tableInput) results() (joined, answers []tableRow) {
	for region := range int64(tableRegions) {
		answers = append(answers, tableRow{ID: region})
	}
	for _, order := range in.orders {
		if customer, ok := in.customers[order.Ref]; ok && !customer.Deleted && !order.Deleted {
			order.Ref = customer.Ref
			joined = append(joined, order)
			answers[order.Ref].Cents += order.Cents
		}
	}
	return joined, answers
}

func (in tableInput) wantRows(name string, got, want []tableRow) {
	for _, rows := range [][]tableRow{got, want} {
		slices.SortFunc(rows, func(a, b tableRow) int { return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.Ref, b.Ref)) })
	}
	if !slices.Equal(got, want) {
		in.Errorf("%s: got %d rows %.500s, want %d rows %.500s", name, len(got), fmt.Sprint(got), len(want), fmt.Sprint(want))
	}
}

// submit starts the job that a flag of the program selects, on this input.
func (in tableInput) submit(f *flinkCluster, job, parallelism string) *flinkJob {
	self, err := os.Executable()
	in.must(err)
	dir := filepath.Join(in.dir, "checkpoints")
	return f.submit(in.T, self, dir, job, in.dir, "--installed-binary", self, "-p", parallelism,
		"--checkpoint-dir", dir, "--checkpoint-interval", "500ms")
}

// countLines returns the number of lines that a sink has committed so far.
func (o fileOutput) countLines(sink string) (lines int) {
	visible, _ := o.list(sink)
	for _, path := range visible {
		lines += bytes.Count(o.content(path), []byte("\n"))
	}
	return lines
}

// A worker dies during the initial load. Then the job is rescaled with a new sink, which needs more rows
// than a subtask may send without waiting.
func TestFlinkTables(t *testing.T) {
	const orders, customers = 400_000, 1000
	f := startFlink(t)
	in := tableInput{t, t.TempDir(), rand.New(rand.NewPCG(*seed, 0)), map[int64]tableRow{}, map[int64]tableRow{}}
	_, questions := in.results()
	in.write("questions/1", questions)()
	in.write("orders/1", in.change(in.orders, orders, customers))()
	in.write("customers/1", in.change(in.customers, customers, tableRegions))()
	releaseOrders := in.write("orders/2", in.change(in.orders, orders/10, customers))
	releaseCustomers := in.write("customers/2", in.change(in.customers, customers, tableRegions))

	j := in.submit(f, "-tables", "2")
	attempt := j.awaitCheckpoints(3).Attempt
	releaseOrders()
	signalAll(syscall.SIGKILL, j.awaitChildren(workerRole)[0].pid)
	j.awaitRecovery(attempt)
	releaseCustomers()
	out := fileOutput{campaign: &campaign{T: t}, dir: in.dir}
	j.await("the answers", func() bool { return out.countLines("answers") >= tableRegions })
	j.stop(false)

	in.must(os.Mkdir(filepath.Join(in.dir, "joined"), 0o755))
	j = in.submit(f, "-tables", "1")
	j.awaitCheckpoints(2)
	j.stop(true)

	var published []tableRow
	for _, u := range readLines[table.Upsert[int64, tableRow]](out, "joined") {
		published = append(published, *cmp.Or(u.Value, &tableRow{ID: u.Key, Deleted: true}))
	}
	joined, answers := in.results()
	in.wantRows("answers", readLines[tableRow](out, "answers"), answers)
	in.wantRows("joined", published, joined)
}
