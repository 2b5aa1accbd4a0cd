//go:build long

package starts

import (
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

const obsoleteRows = "obsolete rows would stay"

func (f *destinationJob) table(j *stream.Job) table.Table[string, string] {
	return table.From(j, "in", kafka.TableSource(f.in, codec.String(), codec.String(), f.sourceOptions()...))
}

// tableRows changes the destination of a table, as a user or another writer does.
type tableRows struct {
	// empty deletes all rows, and insert adds a row.
	empty  func(*destinationJob)
	insert func(f *destinationJob, key string)
	// deleteOwn deletes a row of the job, as a refusal advises for a shared destination.
	deleteOwn func(f *destinationJob, key, refusal string)
}

// tableCases hold for each sink of a table. The destination's content is its keys.
func tableCases(r tableRows) map[string]func(*destinationJob) {
	// replaceRow runs the job for the row "a", and then replaces that row with "b" while the job is down.
	replaceRow := func(f *destinationJob) (dir string) {
		dir = f.TempDir()
		f.put(f.in, "a")
		f.run(dir, has("a"))
		f.putTombstone(f.in, "a")
		f.put(f.in, "b")
		return dir
	}
	return map[string]func(*destinationJob){
		"fresh": func(f *destinationJob) {
			dir := replaceRow(f)
			f.refusal(dir, obsoleteRows, runner.WithFresh())
			f.refusal(dir, "empty the destination", runner.WithFresh(), runner.WithStandby())
			r.empty(f)
			f.run(dir, has("b"), runner.WithFresh(), runner.WithStandby())
			f.put(f.in, "c")
			f.run(dir, has("b", "c"), runner.WithFresh(), runner.WithStandby())
		},
		"refused fresh keeps the state": func(f *destinationJob) {
			dir := replaceRow(f)
			f.refusal(dir, obsoleteRows, runner.WithFresh())
			f.put(f.in, "c")
			f.run(dir, has("b", "c"))
		},
		"missing directory": func(f *destinationJob) {
			replaceRow(f)
			missing := f.TempDir()
			f.refusal(missing, obsoleteRows)
			f.refusal(missing, obsoleteRows, runner.WithFresh())
			r.empty(f)
			f.run(missing, has("b"))
		},
		"rewind": func(f *destinationJob) {
			dir := f.TempDir()
			f.put(f.in, "a")
			savepoint, err := f.await(f.start(dir), "a").StopWithSavepoint(f.Context(), f.TempDir())
			f.must(err)
			// Nothing is committed after the savepoint, so all rows are known.
			f.run(dir, has("a"), runner.WithRestore(savepoint), runner.WithRewind())
			f.put(f.in, "b")
			f.run(dir, has("a", "b"))
			f.putTombstone(f.in, "b")
			f.put(f.in, "c")
			rewind := []runner.Option{runner.WithRestore(savepoint), runner.WithRewindAgain(2)}
			f.refusal(dir, obsoleteRows, rewind...)
			r.empty(f)
			f.run(dir, has("a", "c"), rewind...)
		},
		"outdated directory": func(f *destinationJob) {
			_, backup := outdatedBackup(f)
			refusal := f.refusal(backup, "empty the destination")
			r.empty(f)
			f.run(backup, has("a", "b"), f.advised(refusal)...)
		},
		"other writers": func(f *destinationJob) {
			dir := f.TempDir()
			r.insert(f, "foreign")
			f.put(f.in, "a")
			f.run(dir, has("a", "foreign"))
			r.deleteOwn(f, "a", f.refusal(dir, obsoleteRows, runner.WithFresh()))
			f.run(dir, has("a", "foreign"), runner.WithFresh())
		},
		"backfills": func(f *destinationJob) {
			f.bounded = true
			dir := replaceRow(f)
			f.refusal(dir, obsoleteRows, runner.WithFresh())
			f.in = f.newTopic("compact")
			f.put(f.in, "c")
			f.run(f.TempDir(), has("a", "c"))
			f.bounded = false
			f.put(f.in, "d")
			f.run(f.TempDir(), has("a", "c", "d"))
		},
	}
}
