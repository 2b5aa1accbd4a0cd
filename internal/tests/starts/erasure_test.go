//go:build long

package starts

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func inEachSetting(t *testing.T, test func(*erasingJob)) {
	for name, s := range erasureSettings {
		t.Run(name, func(t *testing.T) { simulateErasure(t, s, test) })
	}
}

func TestQuietJobErases(t *testing.T) {
	inEachSetting(t, func(j *erasingJob) {
		j.remove()
		passTime(eraseWithin)
		j.requireErased(".")
		j.requireIntact()
	})
}

// The changes of a hot key go to overlays and patches, which leave its old row alone.
func TestHotKeysErase(t *testing.T) {
	inEachSetting(t, func(j *erasingJob) {
		hot := []profileChange{{Key: "bob", Value: secrets["overwritten"]}, {"dan", "entries", "0", "y"}, {"fay", "aging", "0", "y"}}
		j.send(hot...)
		j.send(hot...)
		j.send(profileChange{Key: "ann"}, profileChange{Key: "bob", Value: "new"}, profileChange{"cat", "entries", "email", ""}, profileChange{"dan", "entries", "email", ""})
		hot[0].Value = "new"
		for end := time.Now().Add(lifetime + eraseWithin); time.Now().Before(end); passTime(interval - time.Second) {
			j.send(hot...)
		}
		j.requireErased(".")
		j.requireIntact()
	})
}

// No run lasts as long as the pause between two rewrites.
func TestShortRunsErase(t *testing.T) {
	for name, added := range map[string]int{"restarts": 0, "rescaling": 1} {
		t.Run(name, func(t *testing.T) {
			inEachSetting(t, func(j *erasingJob) {
				j.remove()
				step := added
				for end := time.Now().Add(eraseWithin); time.Now().Before(end); step = -step {
					j.stop()
					passTime(eraseWithin / 12)
					j.parallelism += step
					j.start()
				}
				j.stop()
				j.requireErased(".")
				j.start()
				j.requireIntact()
			})
		})
	}
}

// The run has only its final checkpoint, so the number of retained checkpoints would keep two of the earlier run.
func TestOverdueRunErases(t *testing.T) {
	inEachSetting(t, func(j *erasingJob) {
		j.remove()
		j.stop()
		passTime(eraseWithin)
		j.start()
		j.stop()
		j.requireErased(".")
		j.start()
		j.requireIntact()
	})
}

func TestLocalFilesEraseWithoutCheckpoints(t *testing.T) {
	for _, name := range []string{"lsm on disk", "lsm parked"} {
		s := erasureSettings[name]
		s.options = append(slices.Clone(s.options), "execution.checkpointing.interval=24h")
		t.Run(name, func(t *testing.T) {
			simulateErasure(t, s, func(j *erasingJob) {
				if found := j.find("lsm"); len(found) != len(secrets) {
					j.t.Fatalf("the search finds only %v", found)
				}
				j.remove()
				passTime(eraseWithin)
				j.requireErased("lsm")
			})
		})
	}
}

// forgetRewrites gives the checkpoints the form of release 0e1bc81a.
func (j *erasingJob) forgetRewrites() {
	j.eachFile("checkpoints", func(path string) {
		if filepath.Base(path) != snapshot.MetadataName {
			return
		}
		data, err := os.ReadFile(path)
		expect.NoError(j.t, err)
		m, err := snapshot.DecodeMetadata(data)
		expect.NoError(j.t, err)
		for _, op := range m.Operators {
			for i := range op.Subtasks {
				op.Subtasks[i].Rewritten = nil
			}
		}
		data, err = snapshot.EncodeMetadata(m)
		expect.NoError(j.t, err)
		expect.NoError(j.t, os.WriteFile(path, data, 0o600))
	})
}

// newBytes returns the size of the shared files that seen lacks, and adds them.
func (j *erasingJob) newBytes(seen map[string]bool) (n int64) {
	j.eachFile("checkpoints/profiles/shared", func(path string) {
		info, err := os.Stat(path)
		expect.NoError(j.t, err)
		if !seen[path] {
			n += info.Size()
		}
		seen[path] = true
	})
	return n
}

func TestRewriteAfterTheUpgradeIsGradual(t *testing.T) {
	for name, keys := range map[string]int{"heap": 40_000, "lsm on disk": 170_000} {
		s := erasureSettings[name]
		s.keys = keys
		s.options = append(slices.Clone(s.options), "execution.checkpointing.interval=1s")
		t.Run(name, func(t *testing.T) {
			simulateErasure(t, s, func(j *erasingJob) {
				j.remove()
				j.stop()
				j.forgetRewrites()
				passTime(eraseWithin)
				seen := map[string]bool{}
				j.newBytes(seen)
				j.start()
				var most, total int64
				for range eraseWithin / time.Second {
					passTime(time.Second)
					n := j.newBytes(seen)
					most = max(most, n)
					total += n
				}
				state := int64(keys * (len(filler(0)) + 30))
				j.t.Logf("state %d, largest upload %d, all uploads %d", state, most, total)
				if most > state/2 || total > 8*state {
					j.t.Errorf("for %d bytes of state, the job uploads %d, and up to %d in one checkpoint", state, total, most)
				}
				j.requireErased(".")
				j.requireIntact()
			})
		})
	}
}
