package command

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/file"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// copyOf returns a copy of the checkpoint directory.
func (d *dir) copyOf(root string) *dir {
	d.Helper()
	if err := os.CopyFS(root, os.DirFS(d.root)); err != nil {
		d.Fatal(err)
	}
	c := *d
	c.root, c.blobs = root, file.New(root)
	return &c
}

// A copy of the directory, or a restored older ledger, lacks the job's later snapshots. No
// transaction may be classified as leftover from either.
func TestTransactionsSeenFromACopy(t *testing.T) {
	brokers(t, func(t *testing.T, b *broker) {
		d, listed, left := crashed(b)
		old := d.copyOf(filepath.Join(t.TempDir(), "weir"))
		d.start(recovery.StartOptions{})
		w := b.writer(d.attempt, 0)
		b.write(w, "of attempt 2")
		d.publish(2, b.sink().CommittableCodec().Format(), b.precommit(w, 2))
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
		ofTwo := strings.Replace(listed, ".1.rows", ".2.rows", 1)
		b.run("", d, "list", "--checkpoint-dir", d.root).want(t, exitDone, ofTwo, "recovery commits it: snapshot pages/chk-2 lists it")

		says := "the job was last started in " + d.root + ", but this is " + old.root
		b.run("", d, "list", "--checkpoint-dir", old.root).want(t, exitDone, "unclear: "+says)
		b.run("", d, "abort", "--yes", "--id", ofTwo, "--checkpoint-dir", old.root).want(t, exitFailed, says, "add --accept-loss")
		b.run("", d, "commit", "--yes", "--id", listed, "--checkpoint-dir", old.root).want(t, exitFailed, "unclear: snapshot pages/chk-1 lists it, but "+says, "add --accept-duplicates")

		// Starting the copy ends neither transaction.
		started := old.copyOf(filepath.Join(t.TempDir(), "weir"))
		started.start(recovery.StartOptions{})
		b.run("", d, "abort", "--yes", "--id", left, "--checkpoint-dir", started.root).want(t, exitFailed, "unclear: attempt 1 ran in "+d.root+", but this is "+started.root, "add --accept-loss")
		b.run("", d, "abort", "--yes", "--id", ofTwo, "--checkpoint-dir", started.root).want(t, exitFailed, "unclear: this ledger has no attempt 2 of its lineage", "add --accept-loss")

		// The older ledger, put back in place.
		ledger := filepath.Join(d.root, "pages", "ledger")
		if err := errors.Join(os.RemoveAll(ledger), os.CopyFS(ledger, os.DirFS(filepath.Join(old.root, "pages", "ledger"))),
			os.RemoveAll(filepath.Join(d.root, "pages", "chk-2"))); err != nil {
			t.Fatal(err)
		}
		b.run("", d, "abort", "--yes", "--id", ofTwo, "--checkpoint-dir", d.root).want(t, exitFailed, "unclear: this ledger ends with attempt 1, so it is an outdated copy", "add --accept-loss")
		if got := b.run("", d, "list"); strings.Count(got.out, "Ongoing") != 3 {
			t.Errorf("a refused command had an effect:\n%s", got.out)
		}
	})
}

// A copy in the same checkpoint directory claims the job's lineage. No transaction of that lineage
// is leftover, and the original job's lock applies.
func TestTransactionsOfAJobCopiedInTheSameDirectory(t *testing.T) {
	expect.SkipWithoutLocks(t)
	brokers(t, func(t *testing.T, b *broker) {
		d, listed, left := crashed(b)
		unlock, err := d.blobs.LockDir("pages")
		if err != nil {
			t.Fatal(err)
		}
		backup := filepath.Join(d.root, "pages-backup")
		if err := os.CopyFS(backup, os.DirFS(filepath.Join(d.root, "pages"))); err != nil {
			t.Fatal(err)
		}
		says := "the directories of jobs pages, pages-backup all claim its lineage"
		b.run("", d, "list", "--checkpoint-dir", d.root).want(t, exitDone, "job pages (running)", "unclear: "+says, "unclear: snapshot pages/chk-1 lists it, but "+says)
		for _, where := range [][]string{{d.root}, {d.root, "--job", "pages-backup"}, {d.root, "--job", "pages"}, {backup}} {
			args := append([]string{"--checkpoint-dir"}, where...)
			b.run("", d, append([]string{"list"}, args...)...).want(t, exitDone, "unclear: "+says)
			b.run("", d, append([]string{"abort", "--yes", "--accept-loss", "--id", left}, args...)...).want(t, exitFailed, "the job is running")
		}
		if err := unlock(); err != nil {
			t.Fatal(err)
		}
		b.run("", d, "abort", "--yes", "--id", left, "--checkpoint-dir", backup).want(t, exitFailed, says, "add --accept-loss")
		b.run("", d, "commit", "--yes", "--id", listed, "--checkpoint-dir", d.root).want(t, exitFailed, says, "add --accept-duplicates")
		weir(t, "", "checkpoints", backup).want(t, exitDone, "A restart is refused: "+backup+" was written by job pages")

		// After a rename the commands require a flag, as for a directory that was moved.
		if err := os.RemoveAll(filepath.Join(d.root, "pages")); err != nil {
			t.Fatal(err)
		}
		b.run("", d, "abort", "--yes", "--id", left, "--checkpoint-dir", d.root).want(t, exitFailed, "job pages wrote this directory, "+backup, "add --accept-loss")
		b.run("", d, "abort", "--yes", "--accept-loss", "--id", left, "--checkpoint-dir", d.root).want(t, exitDone, left+": aborted")
	})
}

// Another path to the same directory is no copy.
func TestTransactionsSeenThroughALink(t *testing.T) {
	brokers(t, func(t *testing.T, b *broker) {
		d, _, left := crashed(b)
		link := filepath.Join(t.TempDir(), "link")
		expect.Symlink(t, d.root, link)
		b.run("", d, "abort", "--yes", "--id", left, "--checkpoint-dir", link).want(t, exitDone, left+": aborted")
	})
}

// Without a ledger, a snapshot can be restored once all its transactions are committed. A manual
// commit writes its commit marker.
func TestManualCommitWithoutLedger(t *testing.T) {
	brokers(t, func(t *testing.T, b *broker) {
		d, listed, left := crashed(b)
		if err := os.RemoveAll(filepath.Join(d.root, "pages", "ledger")); err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(d.root, "pages", "chk-1")
		begin := func() (*recovery.Attempt, error) {
			return recovery.Start(t.Context(), recovery.StartOptions{Job: "pages", Blobs: d.blobs, RestorePath: path, ExactlyOnceSinks: true, OpenPath: recovery.OpenLocal})
		}
		if _, err := begin(); !errors.Is(err, recovery.ErrRefused) {
			t.Fatalf("recovery from an uncommitted snapshot: %v", err)
		}
		b.run("", d, "list", "--job", "pages", "--checkpoint-dir", d.root).want(t, exitDone, "Lineage "+d.attempt.Lineage+", job pages",
			"unclear: snapshot pages/chk-1 lists it, but the ledger has no attempt of its lineage", "unclear: the ledger has no attempt of its lineage")
		b.run("", d, "abort", "--yes", "--id", left, "--checkpoint-dir", d.root).want(t, exitFailed, "add --accept-loss")
		b.run("", d, "commit", "--yes", "--id", listed, "--checkpoint-dir", d.root).want(t, exitFailed, "add --accept-duplicates")
		if _, err := os.Stat(filepath.Join(path, snapshot.MarkerName)); err == nil {
			t.Fatal("a command that did nothing wrote the commit marker")
		}
		b.run("", d, "commit", "--yes", "--accept-duplicates", "--id", listed, "--checkpoint-dir", d.root).want(t, exitDone, listed+": committed", "All transactions of snapshot pages/chk-1 are committed: wrote its commit marker")
		if a, err := begin(); err != nil || a.Restored.ID != 1 {
			t.Errorf("recovery from the snapshot with the commit marker: %v", err)
		}
	})
}

// The manual gives this command for the transactions that a lost ledger has left open.
func TestAbortOfTheLineageOfALostLedger(t *testing.T) {
	brokers(t, func(t *testing.T, b *broker) {
		d, _, left := crashed(b)
		b.run("", d, "abort", "--yes", "--lineage", d.attempt.Lineage, "--accept-loss").
			want(t, exitDone, left+": aborted")
	})
}

// A manual commit of a lost transaction reports the loss.
func TestManualCommitOfLostTransaction(t *testing.T) {
	brokers(t, func(t *testing.T, b *broker) {
		d, listed, _ := crashed(b)
		b.run("", d, "abort", "--yes", "--accept-loss", "--checkpoint-dir", d.root).want(t, exitDone)
		b.awaitEnded(d)
		b.run("", d, "commit", "--yes", "--checkpoint-dir", d.root, "--job", "pages").want(t, exitFailed, listed+": failed: ", "not open: the commit is retried")
		if _, err := os.Stat(filepath.Join(d.root, "pages", "chk-1", snapshot.MarkerName)); err == nil {
			t.Error("the commit marker was written")
		}
	})
}

func TestUnknownID(t *testing.T) {
	brokers(t, func(t *testing.T, b *broker) {
		d, _, _ := crashed(b)
		for _, command := range []string{"list", "commit", "abort"} {
			args := []string{command, "--id", "pages%2Eout.x.1.rows.0.0", "--checkpoint-dir", d.root}
			if command != "list" {
				args = append(args, "--yes")
			}
			b.run("", d, args...).want(t, exitFailed, `know no transaction of an exactly-once sink with id "pages%2Eout.x.1.rows.0.0"`)
		}
	})
}

// The brokers of another cluster know none of the job's transactions.
func TestListOfTheWrongCluster(t *testing.T) {
	brokers(t, func(t *testing.T, b *broker) {
		d, _, _ := crashed(b)
		other := inProcess(t)
		other.run("", d, "list", "--checkpoint-dir", d.root).want(t, exitDone, "these brokers do not know it: check that this is the right cluster (--bootstrap-servers)")
	})
}

// The output distinguishes a running job from a crashed job.
func TestListOfARunningJob(t *testing.T) {
	expect.SkipWithoutLocks(t)
	brokers(t, func(t *testing.T, b *broker) {
		d, _, _ := crashed(b)
		unlock, err := d.blobs.LockDir("pages")
		if err != nil {
			t.Fatal(err)
		}
		b.run("", d, "list", "--checkpoint-dir", d.root).want(t, exitDone, "job pages (running)", "the running job commits it: snapshot pages/chk-1", "the running job is writing to it")
		if err := unlock(); err != nil {
			t.Fatal(err)
		}
		b.run("", d, "list", "--checkpoint-dir", d.root).wantNot(t, "running")
	})
}

// A signal at the prompt counts as no, and the lock is released.
func TestSignalAtThePrompt(t *testing.T) {
	expect.SkipWithoutLocks(t)
	brokers(t, func(t *testing.T, b *broker) {
		d, _, left := crashed(b)
		ctx, cancel := context.WithCancel(t.Context())
		in, typed := io.Pipe()
		defer typed.Close()
		var errs signalling
		errs.on, errs.do = "[y/N]", cancel
		p := Program{Stdin: in, Stdout: io.Discard, Stderr: &errs, Interactive: true, Now: time.Now}
		code := p.Run(ctx, []string{"kafka-transactions", "abort", "--id", left, "--checkpoint-dir", d.root, "--bootstrap-servers", b.server})
		if code != exitFailed || !strings.Contains(errs.String(), "nothing was done") {
			t.Errorf("exit code %d: %s", code, errs.String())
		}
		unlock, err := d.blobs.LockDir("pages")
		if err != nil {
			t.Fatal(err)
		}
		if err := unlock(); err != nil {
			t.Fatal(err)
		}
	})
}

// signalling runs an action once a given text has been written.
type signalling struct {
	strings.Builder
	on string
	do func()
}

func (s *signalling) Write(p []byte) (int, error) {
	n, err := s.Builder.Write(p)
	if strings.Contains(s.String(), s.on) {
		s.do()
	}
	return n, err
}
