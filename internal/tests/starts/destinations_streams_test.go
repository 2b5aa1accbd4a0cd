//go:build long

package starts

import (
	"time"

	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/runner"
)

const unknownOutput = "that its directory does not know"

// streamCases hold for each exactly-once sink.
var streamCases = map[string]func(*destinationJob){
	"missing directory":                 missingDirectoryRepeatsNoOutput,
	"backup at another path":            func(f *destinationJob) { outdatedDirectoryRepeatsNoOutput(f, false) },
	"backup at the same path":           func(f *destinationJob) { outdatedDirectoryRepeatsNoOutput(f, true) },
	"directory from before a move":      directoryFromBeforeAMove,
	"savepoint and a missing directory": savepointAndMissingDirectory,
	"other writers":                     otherWritersRefuseNoStart,
	"backfills":                         backfillsHaveTheirOwnDirectories,
}

// engineCases do not depend on the sink.
var engineCases = map[string]func(*destinationJob){
	"standby":                       remediesWorkWithStandby,
	"replacement":                   replacementNeedsNoFresh,
	"crash after a savepoint":       outputOfASavepointIsKnown,
	"crash after a rewind":          acceptedOutputRefusesNoLaterStart,
	"backup from before --fresh":    backupFromBeforeFresh,
	"dry run and missing directory": dryRunIsNotRefused,
}

func missingDirectoryRepeatsNoOutput(f *destinationJob) {
	dir, missing := f.TempDir(), f.TempDir()
	f.put(f.in, "a")
	f.run(dir, has("a"))
	f.put(f.in, "b")
	f.refusal(missing, unknownOutput)
	// A supervisor repeats the start.
	refusal := f.refusal(missing, unknownOutput)

	f.run(dir, has("a", "b"), runner.WithParallelism(3))
	f.run(missing, has("a", "a", "b", "b"), f.advised(refusal)...)
	f.put(f.in, "c")
	f.run(missing, has("a", "a", "b", "b", "c"))
	// The two jobs now run beside each other on purpose.
	f.run(dir, has("a", "a", "b", "b", "c", "c"))
}

// outdatedBackup returns a directory and a backup that lacks the output "b".
func outdatedBackup(f *destinationJob) (dir, backup string) {
	dir = f.TempDir()
	f.put(f.in, "a")
	f.run(dir, has("a"))
	backup = f.copyOf(dir)
	f.put(f.in, "b")
	f.run(dir, has("a", "b"))
	return dir, backup
}

func outdatedDirectoryRepeatsNoOutput(f *destinationJob, samePath bool) {
	dir, backup := outdatedBackup(f)
	if samePath {
		f.putBack(dir, backup)
		backup = dir
	}
	f.refusal(backup, unknownOutput)
	refusal := f.refusal(backup, "--rewind")

	f.run(backup, has("a", "b", "b"), f.advised(refusal)...)
	f.put(f.in, "c")
	f.run(backup, has("a", "b", "b", "c"))
}

// The job has moved on in a lineage that the old directory has never seen.
func directoryFromBeforeAMove(f *destinationJob) {
	old := f.TempDir()
	f.put(f.in, "a")
	f.run(old, has("a"))
	f.put(f.in, "b")
	f.run(f.copyOf(old), has("a", "b"))
	f.refusal(old, unknownOutput)
}

// The deployment still has the -s with which the job has moved, and then lacks its volume.
func savepointAndMissingDirectory(f *destinationJob) {
	f.put(f.in, "a")
	savepoint, err := f.await(f.start(f.TempDir()), "a").StopWithSavepoint(f.Context(), f.TempDir())
	f.must(err)
	f.put(f.in, "b")
	f.run(f.TempDir(), has("a", "b"), runner.WithRestore(savepoint))

	missing := f.TempDir()
	refusal := f.refusal(missing, unknownOutput, runner.WithRestore(savepoint))
	f.run(missing, has("a", "b", "b"), f.advised(refusal)...)
}

func otherWritersRefuseNoStart(f *destinationJob) {
	dir, name := f.TempDir(), f.name
	f.put(f.in, "a")
	f.run(dir, has("a"))
	f.name = name + "-other"
	f.run(f.TempDir(), has("a", "a"))
	f.name = name
	f.put(f.in, "b")
	f.run(dir, has("a", "a", "b"))
}

func backfillsHaveTheirOwnDirectories(f *destinationJob) {
	live := f.TempDir()
	f.put(f.in, "a")
	f.bounded = true
	f.run(f.TempDir(), has("a"))
	f.run(f.TempDir(), has("a", "a"))
	f.bounded = false
	f.run(live, has("a", "a", "a"))
	f.bounded = true
	f.run(f.TempDir(), has("a", "a", "a", "a"))
	f.bounded = false
	f.put(f.in, "b")
	f.run(live, has("a", "a", "a", "a", "b"))
}

// The flags stay in the deployment, so the next start has them too.
func remediesWorkWithStandby(f *destinationJob) {
	_, backup := outdatedBackup(f)
	standby := runner.WithStandby()
	rewind := append(f.advised(f.refusal(backup, unknownOutput, standby)), standby)
	f.run(backup, has("a", "b", "b"), rewind...)
	f.run(backup, has("a", "b", "b"), rewind...)

	missing := f.TempDir()
	fresh := append(f.advised(f.refusal(missing, unknownOutput, standby)), standby)
	f.run(missing, has("a", "a", "b", "b", "b"), fresh...)
	f.run(missing, has("a", "a", "b", "b", "b"), fresh...)
}

func replacementNeedsNoFresh(f *destinationJob) {
	f.put(f.in, "a")
	f.run(f.TempDir(), has("a"))
	tomorrow := time.Now().Add(24 * time.Hour).Format(time.RFC3339)
	f.run(f.TempDir(), has("a"), runner.WithOption("execution.publish-from", tomorrow))
}

// A savepoint commits output, although it is stored outside the job's directory.
func outputOfASavepointIsKnown(f *destinationJob) {
	dir := f.TempDir()
	f.put(f.in, "a")
	h := f.start(dir, rarely()...)
	f.must(h.WaitRunning(f.Context()))
	jobtest.Await(f.T, "a savepoint has committed the record", func() bool {
		_, err := h.Savepoint(f.Context(), f.TempDir())
		f.must(err)
		return len(f.read()) > 0
	})
	h.Cancel()
	<-h.Done()
	f.put(f.in, "b")
	f.run(dir, has("a", "b"))
}

// The job crashes before the first checkpoint after the rewind, so only the ledger knows that the output is accepted.
func acceptedOutputRefusesNoLaterStart(f *destinationJob) {
	dir, backup := outdatedBackup(f)
	f.putBack(dir, backup)
	h := f.start(dir, append(f.advised(f.refusal(dir, unknownOutput)), rarely()...)...)
	f.must(h.WaitRunning(f.Context()))
	h.Cancel()
	<-h.Done()
	f.run(dir, has("a", "b", "b"))
}

func backupFromBeforeFresh(f *destinationJob) {
	dir := f.TempDir()
	f.put(f.in, "a")
	f.run(dir, has("a"))
	backup := f.copyOf(dir)
	f.put(f.in, "b")
	f.run(dir, has("a", "a", "b"), runner.WithFresh())
	f.putBack(dir, backup)
	f.refusal(dir, unknownOutput)
}

func dryRunIsNotRefused(f *destinationJob) {
	f.put(f.in, "a")
	f.run(f.TempDir(), has("a"))
	f.run(f.TempDir(), has("a"), runner.WithFresh(), runner.WithOption("execution.dry-run.dir", f.TempDir()))
}
