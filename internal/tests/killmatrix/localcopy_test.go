//go:build unix && (long || killpoints)

package killmatrix

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/base/killpoint"
)

func newCampaignWithCopy(t *testing.T, seed uint64) *campaign {
	t.Helper()
	c := newCampaign(t, seed, 30_000)
	c.flags = append(c.flags, "-local-copy", c.copyDir())
	return c
}

func (c *campaign) copyDir() string { return filepath.Join(c.dir, "copy") }

// copiedFiles returns the files of the local copy, without its locks.
func (c *campaign) copiedFiles() []string {
	c.Helper()
	paths, err := filepath.Glob(filepath.Join(c.copyDir(), "*", "[0-9a-f]*"))
	if err != nil {
		c.Fatal(err)
	}
	return paths
}

// ageCopyFolders makes the folders of the copy an hour old. A kill can leave a folder under its staging name, which
// later processes keep for a minute, because its own process might be about to lock it.
func (c *campaign) ageCopyFolders() {
	c.Helper()
	folders, err := os.ReadDir(c.copyDir())
	if err != nil {
		c.Fatal(err)
	}
	past := time.Now().Add(-time.Hour)
	for _, folder := range folders {
		if err := os.Chtimes(filepath.Join(c.copyDir(), folder.Name()), past, past); err != nil {
			c.Fatal(err)
		}
	}
}

// killAfterCheckpoints kills a process after three more checkpoints. No attempt may fail until then.
func (c *campaign) killAfterCheckpoints(p *process) {
	c.Helper()
	c.killAfterRecovery(p, 0)
}

// killAfterRecovery is like killAfterCheckpoints, but tolerates a number of failed attempts.
func (c *campaign) killAfterRecovery(p *process, tolerated int) {
	c.Helper()
	for completed, failures := 0, 0; completed < 3; {
		switch p.next(c.T).kind {
		case "completed":
			completed++
		case "failed":
			failures++
		}
		if p.exited || failures > tolerated {
			c.Fatalf("the job has failed\n%s", p.tail())
		}
	}
	c.want(p, p.kill(c.T), -1)
	all.kills.Add(1)
}

// damageCopy damages each file of the copy, whose process has ended or is paused.
func (c *campaign) damageCopy(damage func(path string) error) {
	c.Helper()
	paths := c.copiedFiles()
	if len(paths) == 0 {
		c.Fatal("the local copy has no files")
	}
	for _, path := range paths {
		if err := damage(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			c.Fatal(err)
		}
	}
	all.localDamages.Add(1)
}

func (c *campaign) flipBit(path string) error {
	data, err := os.ReadFile(path)
	if err != nil || len(data) == 0 {
		return err
	}
	data[c.random.IntN(len(data))] ^= 1 << c.random.IntN(8)
	return os.WriteFile(path, data, 0o600)
}

// The copy is damaged between two processes, during a restore and during a checkpoint. No attempt may fail, except one
// whose tables of lsm are links to files that are changed and not just removed.
func TestLocalCopyIsDamaged(t *testing.T) {
	var points []killCase
	if killpoint.On {
		points = []killCase{{"copy.read", 1, 0}, {"tasks.make", 1, 0}, {"snapshot.written", 3, 0}}
	}
	eachSeed(t, func(t *testing.T, seed uint64) {
		c := newCampaignWithCopy(t, seed)
		removeAll := func(string) error { return os.RemoveAll(c.copyDir()) }
		c.killAfterCheckpoints(c.start(""))
		removals := []func(string) error{removeAll, os.Remove}
		for i, damage := range append(removals, halve, overwrite, c.flipBit) {
			tolerated := 0
			if *onDisk && i >= len(removals) {
				tolerated = 1
			}
			c.damageCopy(damage)
			c.killAfterCheckpoints(c.start(""))
			for _, point := range points {
				p := c.pause(point)
				if p == nil {
					t.Fatalf("the process has not reached %v", point)
				}
				c.damageCopy(damage)
				p.signal(syscall.SIGCONT)
				c.killAfterRecovery(p, tolerated)
			}
		}
		c.conclude()
		log, err := os.ReadFile(filepath.Join(c.dir, "job.log"))
		if !bytes.Contains(log, []byte("a file of the local copy is damaged")) {
			t.Errorf("no process has reported the damage; error of the log: %v", err)
		}
	})
}

// A job with other input has used the same directories before. Its checkpoints have files of the same names.
func TestLocalCopyIsOfAnotherLineage(t *testing.T) {
	eachSeed(t, func(t *testing.T, seed uint64) {
		c, other := newCampaignWithCopy(t, seed), newCampaignWithCopy(t, seed+1000)
		other.checkpointDir = c.checkpointDir
		for _, job := range []*campaign{other, c} {
			job.parallelism = 2
			if err := os.RemoveAll(c.checkpointDir); err != nil {
				t.Fatal(err)
			}
			job.killAfterCheckpoints(job.start(""))
		}
		if err := errors.Join(os.RemoveAll(c.copyDir()), os.CopyFS(c.copyDir(), os.DirFS(other.copyDir()))); err != nil {
			t.Fatal(err)
		}
		planted := c.copiedFiles()
		c.killAfterCheckpoints(c.start(""))
		for _, path := range planted {
			if _, err := os.Stat(path); err == nil {
				t.Errorf("the job has kept %s of the other lineage", path)
			}
		}
		// Now the foreign files get the names of the job's own.
		foreign := other.copiedFiles()
		c.damageCopy(func(path string) error {
			data, err := os.ReadFile(foreign[c.random.IntN(len(foreign))])
			return errors.Join(err, os.WriteFile(path, data, 0o600))
		})
		c.killAfterCheckpoints(c.start(""))
		c.conclude()
	})
}

// Processes die while they restore from the copy, while they restore from the storage, and while they write the copy.
func TestLocalCopyWithKillsDuringRestores(t *testing.T) {
	needKillPoints(t)
	eachSeed(t, func(t *testing.T, seed uint64) {
		c := newCampaignWithCopy(t, seed)
		for _, label := range killpoint.Labels() {
			if !copyPoint(label) {
				continue
			}
			for _, count := range []int{1, 2, 5} {
				if label == "copy.sweep" && count > 1 {
					break
				}
				c.killAfterCheckpoints(c.start(""))
				if label == "copy.missed" || label == "copy.written" {
					c.damageCopy(os.Remove)
				}
				for range 2 { // The second process finds what the first has left.
					if c.killAt(fmt.Sprintf("%s,%d", label, count), 0) {
						all.at(label)
					}
				}
			}
			if len(all.missing([]string{label})) > 0 {
				t.Errorf("not reached at any count: %s", label)
			}
		}
		for range *kills {
			c.killAtRandom()
		}
		c.ageCopyFolders()
		c.killAfterCheckpoints(c.start(""))
		if folders, err := os.ReadDir(c.copyDir()); len(folders) != 1 {
			t.Errorf("the copy has the folders %v, want only that of the last process; error: %v", folders, err)
		}
		c.conclude()
	})
}
