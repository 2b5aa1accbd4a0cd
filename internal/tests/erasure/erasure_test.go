//go:build long

package erasure

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/state/snapshot"
)

func inEachSetting(t *testing.T, test func(*job)) {
	for name, s := range settings {
		t.Run(name, func(t *testing.T) { simulate(t, s, test) })
	}
}

func TestQuietJobErases(t *testing.T) {
	inEachSetting(t, func(j *job) {
		j.remove()
		pass(eraseWithin)
		j.requireErased(".")
		j.requireIntact()
	})
}

// The changes of a hot key go to overlays and patches, which leave its old row alone.
func TestHotKeysErase(t *testing.T) {
	inEachSetting(t, func(j *job) {
		hot := []change{{Key: "bob", Value: secrets["overwritten"]}, {"dan", "entries", "0", "y"}, {"fay", "aging", "0", "y"}}
		j.send(hot...)
		j.send(hot...)
		j.send(change{Key: "ann"}, change{Key: "bob", Value: "new"}, change{"cat", "entries", "email", ""}, change{"dan", "entries", "email", ""})
		hot[0].Value = "new"
		for end := time.Now().Add(lifetime + eraseWithin); time.Now().Before(end); pass(interval - time.Second) {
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
			inEachSetting(t, func(j *job) {
				j.remove()
				step := added
				for end := time.Now().Add(eraseWithin); time.Now().Before(end); step = -step {
					j.stop()
					pass(eraseWithin / 12)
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
	inEachSetting(t, func(j *job) {
		j.remove()
		j.stop()
		pass(eraseWithin)
		j.start()
		j.stop()
		j.requireErased(".")
		j.start()
		j.requireIntact()
	})
}

func TestLocalFilesEraseWithoutCheckpoints(t *testing.T) {
	for _, name := range []string{"lsm on disk", "lsm parked"} {
		s := settings[name]
		s.options = append(slices.Clone(s.options), "execution.checkpointing.interval=24h")
		t.Run(name, func(t *testing.T) {
			simulate(t, s, func(j *job) {
				if found := j.find("lsm"); len(found) != len(secrets) {
					j.t.Fatalf("the search finds only %v", found)
				}
				j.remove()
				pass(eraseWithin)
				j.requireErased("lsm")
			})
		})
	}
}

// forgetRewrites gives the checkpoints the form of release 0e1bc81a.
func (j *job) forgetRewrites() {
	j.eachFile("checkpoints", func(path string) {
		if filepath.Base(path) != snapshot.MetadataName {
			return
		}
		data, err := os.ReadFile(path)
		j.check(err)
		m, err := snapshot.DecodeMetadata(data)
		j.check(err)
		for _, op := range m.Operators {
			for i := range op.Subtasks {
				op.Subtasks[i].Rewritten = nil
			}
		}
		data, err = snapshot.EncodeMetadata(m)
		j.check(err)
		j.check(os.WriteFile(path, data, 0o600))
	})
}

// newBytes returns the size of the shared files that seen lacks, and adds them.
func (j *job) newBytes(seen map[string]bool) (n int64) {
	j.eachFile("checkpoints/profiles/shared", func(path string) {
		info, err := os.Stat(path)
		j.check(err)
		if !seen[path] {
			n += info.Size()
		}
		seen[path] = true
	})
	return n
}

func TestRewriteAfterTheUpgradeIsGradual(t *testing.T) {
	for name, keys := range map[string]int{"heap": 40_000, "lsm on disk": 170_000} {
		s := settings[name]
		s.keys = keys
		s.options = append(slices.Clone(s.options), "execution.checkpointing.interval=1s")
		t.Run(name, func(t *testing.T) {
			simulate(t, s, func(j *job) {
				j.remove()
				j.stop()
				j.forgetRewrites()
				pass(eraseWithin)
				seen := map[string]bool{}
				j.newBytes(seen)
				j.start()
				var most, total int64
				for range eraseWithin / time.Second {
					pass(time.Second)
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
