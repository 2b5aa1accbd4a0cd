package main

import (
	"flag"
	"fmt"
	"path/filepath"
	"time"

	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/filesink"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
	"github.com/weirstream/weir/watermark"
)

// runProgram runs the shop as an ordinary Weir program, which writes its reports to files and so also runs on Flink.
func runProgram() {
	var (
		scale, loaded   int64
		copies          int
		output, changes string
	)
	runner.Main("shop", func(j *stream.Job) {
		indices := stream.From(j, "database", newDatabase(scale, loaded), watermark.NoEventTime[int64]())
		if changes != "" {
			indices = stream.Map(stream.Union(indices, readChanges(j, changes, scale)), func(i int64) int64 { return i })
		}
		s := loadShop(indices, scale)
		s.output = output
		for s.copy = range copies {
			reports(s, scale, 0)
		}
	}, runner.Flags(func(f *flag.FlagSet) {
		f.Int64Var(&scale, "scale", 1, "Size of the database, in units of about 50,000 rows.")
		f.IntVar(&copies, "copies", 1, "Number of times that the job computes each report.")
		f.StringVar(&output, "reports", "reports", "Directory with a folder for each report.")
		f.Int64Var(&loaded, "loaded-changes", 0, "Number of changes that the initial load includes.")
		f.StringVar(&changes, "changes", "", "Directory whose files list the numbers of later changes. Add files only after the load.")
	}))
}

// readChanges returns the indices of the changes in a directory. The changes of one row keep their order.
func readChanges(j *stream.Job, dir string, scale int64) stream.Stream[int64] {
	files := file.Source(dir, file.JSONLines[int64](), file.Watch(100*time.Millisecond))
	numbers := stream.FromWith(j, "changes", files, []stream.Option{stream.Parallelism(1)}, watermark.NoEventTime[int64]())
	return stream.ToOne(stream.Map(numbers, func(n int64) int64 { return change(n, scale) }, stream.Parallelism(1)))
}

// id returns the id of an operator in the current copy of the reports.
func (s shop) id(base string) string {
	if s.copy == 0 {
		return base
	}
	return fmt.Sprint(base, "-", s.copy+1)
}

func writeTable[V any](t table.Table[string, V], id, dir string) {
	table.To(t, id, filesink.New(filesink.Local(filepath.Join(dir, id)), filesink.JSONLines[table.Upsert[string, V]]()))
}
