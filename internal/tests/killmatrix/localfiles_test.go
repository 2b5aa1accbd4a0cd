//go:build unix && (long || killpoints)

package killmatrix

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// Local files are removed, shortened or overwritten under a running job. The process must survive and go on to
// complete checkpoints, from which the next process resumes.
func TestLocalFilesAreLost(t *testing.T) {
	if !*onDisk {
		t.Skip("needs state on local disk: -lsm")
	}
	for _, databases := range []struct {
		name string
		// The job has two keyed operators, and its memory covers four open databases.
		parallelism int
		// files are patterns in the directory of the attempt.
		files []string
	}{
		{"open", 2, []string{"*/*.sst", "*/MANIFEST-*", "*/marker.manifest.*"}},
		{"parked", 4, []string{"*[0-9]/*.sst", "*[0-9]/MANIFEST-*", "*[0-9]/marker.manifest.*", "*-journal", "*-shared/*.sst", "*-shared/MANIFEST-*"}},
	} {
		t.Run(databases.name, func(t *testing.T) {
			eachSeed(t, func(t *testing.T, seed uint64) {
				c := newCampaign(t, seed, 30_000)
				c.parallelism = databases.parallelism
				c.damageLocal("", os.RemoveAll)
				c.damageLocal("*/*-*[0-9]", os.RemoveAll)
				for _, pattern := range databases.files {
					for _, damage := range []func(string) error{os.Remove, halve, overwrite} {
						c.damageLocal(filepath.Join("*", pattern), damage)
					}
				}
				c.conclude()
			})
		})
	}
}

func halve(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	return os.Truncate(path, info.Size()/2)
}

// overwrite fills a file with zeros and keeps its size.
func overwrite(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	return os.WriteFile(path, make([]byte, info.Size()), 0o600)
}

// damageLocal starts a process and damages one of its local files that match the pattern. It kills the process once
// all retained checkpoints are newer than the damage.
func (c *campaign) damageLocal(pattern string, damage func(path string) error) {
	c.Helper()
	const retained = 3
	p := c.start("")
	p.awaitCompleted(c.T, 2)
	path := c.pauseWithFile(p, pattern)
	if err := damage(path); err != nil {
		c.Fatal(err)
	}
	p.signal(syscall.SIGCONT)
	for completed, failures := 0, 0; completed <= retained; {
		switch p.next(c.T).kind {
		case "completed":
			completed++
		case "failed":
			failures++
		}
		if p.exited || failures > 1 {
			c.Fatalf("one restart did not overcome the damage to %s\n%s", path, p.tail())
		}
	}
	c.want(p, p.kill(c.T), -1)
	all.kills.Add(1)
	all.localDamages.Add(1)
}

// pauseWithFile pauses a process at a moment at which it has local files that match the pattern, and returns one of them.
func (c *campaign) pauseWithFile(p *process, pattern string) string {
	c.Helper()
	for range eventTimeout / (c.interval / 3) {
		p.signal(syscall.SIGSTOP)
		if p.exited || p.await(c.T, "paused").kind == "exited" {
			break
		}
		paths, err := filepath.Glob(filepath.Join(c.local(), pattern))
		if err != nil {
			c.Fatal(err)
		}
		if len(paths) > 0 {
			return paths[c.random.IntN(len(paths))]
		}
		p.signal(syscall.SIGCONT)
		p.within(c.interval / 3) // A journal exists only between two checkpoints.
	}
	c.Fatalf("the process has no local file %s\n%s", pattern, p.tail())
	return ""
}
