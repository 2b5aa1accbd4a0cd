//go:build unix && (long || killpoints)

package killmatrix

import (
	"os"
	"path/filepath"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/filesink"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

// tableRow is an order that refers to a customer, or a customer that refers to a region.
type tableRow struct {
	ID, Ref, Cents int64
	Deleted        bool
}

func (r tableRow) id() int64 { return r.ID }

// buildTables sums the orders by region, and answers each question with the sum of the region in its ID.
// The subdirectories of dir hold the input and the output. If "joined" exists, the job also writes the join.
func buildTables(s *stream.Job, dir string) {
	read := func(name string) stream.Keyed[int64, tableRow] {
		files := file.Source(filepath.Join(dir, name), file.JSONLines[tableRow](), file.Watch(50*time.Millisecond), file.QuietFor(time.Hour))
		return stream.KeyBy(stream.FromWith(s, name+"-in", files, []stream.Option{stream.Parallelism(1)}), tableRow.id)
	}
	deletes := stream.DeleteWhen(func(r tableRow) bool { return r.Deleted })
	joined := table.JoinOn(table.Latest(read("orders"), "orders", deletes), table.Latest(read("customers"), "customers", deletes), "join",
		func(order tableRow) (int64, bool) { return order.Ref, order.Ref != 0 },
		func(order, customer tableRow) tableRow { order.Ref = customer.Ref; return order })
	revenue := table.GroupBy(joined, "revenue", func(r tableRow) int64 { return r.Ref }, agg.Sum(func(r tableRow) int64 { return r.Cents }))
	answers := table.Enrich(read("questions"), revenue, "enrich", func(question tableRow, cents *int64) tableRow {
		if cents != nil {
			question.Cents = *cents
		}
		return question
	})
	stream.To(answers, "answers", filesink.New(filesink.Local(filepath.Join(dir, "answers")), filesink.JSONLines[tableRow]()))
	target := filepath.Join(dir, "joined")
	if _, err := os.Stat(target); err == nil {
		table.To(joined, "joined", filesink.New(filesink.Local(target), filesink.JSONLines[table.Upsert[int64, tableRow]]()))
	}
}
