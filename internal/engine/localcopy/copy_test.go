package localcopy

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/localdisk"
	"github.com/weirstream/weir/internal/testutil/storagetest"
)

func TestUploadsServeARestartAndANewProcess(t *testing.T) {
	for _, packer := range []*snapshot.Packer{nil, snapshot.NewPacker(1 << 20)} {
		withFixture(t, func(f *fixture) {
			f.packer = packer
			c := f.open()
			m := f.checkpoint(c, nil, 200_000, blockSize, 1, -3000)
			m = f.checkpoint(c, m.Files[:2], 5000, -100)
			f.wantFiles(4)
			if n := f.blobs.read.Load(); n != 0 {
				f.Errorf("%d uploaded bytes were read back", n)
			}
			f.restore(c, m, 0)
			c.Close(false)
			c = f.open()
			f.restore(c, m, 0)
			f.wantFiles(4)
			c.Close(true)
			if left, err := os.ReadDir(f.dir); len(left) > 0 {
				f.Errorf("a finished job has left %v; error: %v", left, err)
			}
		})
	}
}

func TestARestoreReadsOnlyWhatTheCopyLacksAndKeepsIt(t *testing.T) {
	withFixture(t, func(f *fixture) {
		c := f.open()
		m := f.checkpoint(c, nil, 1000, 2000)
		m = f.checkpoint(nil, m.Files[:1], 700_000) // The job has run on another machine.
		f.restore(c, m, 700_000)
		pass(time.Minute)
		if n := f.blobs.read.Load(); n != 701_000 {
			f.Errorf("the restore and the verification have read %d bytes, want each byte once", n)
		}
		f.restore(c, m, 0)
		f.wantFiles(2)
	})
}

func TestDamageCostsOnlyReads(t *testing.T) {
	edit := func(change func([]byte) []byte) func(string) error {
		return func(path string) error {
			data, err := os.ReadFile(path)
			return errors.Join(err, os.WriteFile(path, change(data), 0o600))
		}
	}
	const size = 300_000
	for name, damage := range map[string]func(string) error{
		"removed":        os.Remove,
		"removed root":   func(path string) error { return os.RemoveAll(filepath.Dir(filepath.Dir(path))) },
		"shortened":      edit(func(b []byte) []byte { return b[:len(b)-1] }),
		"altered":        edit(func(b []byte) []byte { b[size/2]++; return b }),
		"altered table":  edit(func(b []byte) []byte { b[size+5]++; return b }),
		"altered mask":   edit(func(b []byte) []byte { b[len(b)-versionSize-1]++; return b }),
		"without mask":   edit(func(b []byte) []byte { return b[:len(b)-versionSize-maskSize] }),
		"later version":  edit(func(b []byte) []byte { b[len(b)-versionSize]++; return b }),
		"another's file": edit(func([]byte) []byte { return localFile(itemWith("other", nil), make([]byte, size)) }),
	} {
		t.Run(name, func(t *testing.T) {
			withFixture(t, func(f *fixture) {
				c := f.open()
				m := f.checkpoint(c, nil, size)
				from, _ := c.Reading(f.blobs, dirOf(m), m)
				f.read(from, m)
				f.must(damage(f.files()[0]))
				if f.read(from, m) == 0 {
					f.Error("the damage was not noticed")
				}
				c.BeginAttempt()
				f.restore(c, f.checkpoint(c, m.Files), 0)
			})
		})
	}
}

func TestFilesOfAnotherLineageAreNotUsed(t *testing.T) {
	withFixture(t, func(f *fixture) {
		c := f.open()
		m := f.checkpoint(c, nil, -1000)
		m.Lineage = "second" // Name, size and checksum are equal.
		f.restore(c, m, 1000)
		f.wantFiles(1)
	})
}

func TestFailedCheckpointsAndAttemptsLeaveNothing(t *testing.T) {
	withFixture(t, func(f *fixture) {
		c := f.open()
		m := f.checkpoint(c, nil, 100)
		c.Abort(f.upload(c, m.Files, 100).ID)
		f.wantFiles(1)
		for _, newProcess := range []bool{false, true, true} {
			f.upload(c, m.Files, 100)
			f.wantFiles(2)
			if newProcess {
				c.Close(false)
				c = f.open()
			}
			f.restore(c, m, 0)
			f.wantFiles(1)
		}
	})
}

func TestFilesOfOthersStay(t *testing.T) {
	withFixture(t, func(f *fixture) {
		otherJob, ended, worker, c := f.openJob("other"), f.open(), f.open(), f.open()
		f.checkpoint(otherJob, nil, 100)
		otherJob.Close(false)
		f.checkpoint(worker, nil, 100)
		others := f.files()
		f.checkpoint(ended, nil, 100)
		for _, path := range []string{filepath.Join(f.dir, localdisk.RandomName()), ended.folder.Path("notes"),
			c.folder.Path("notes")} {
			f.must(os.WriteFile(path, nil, 0o600))
			others = append(others, path)
		}
		ended.Close(false)
		f.checkpoint(c, nil)
		f.wantFiles(3) // A restart may still need the files of the ended worker.
		f.checkpoint(c, nil)
		f.wantFiles(2)
		c.BeginAttempt()
		c.Close(true)
		for _, path := range others {
			_, err := os.Stat(path)
			f.must(err)
		}
	})
}

func TestWorkersShareTheFilesOfEndedWorkers(t *testing.T) {
	withFixture(t, func(f *fixture) {
		old := f.open()
		m := f.checkpoint(old, nil, 100, 200)
		old.Close(false)
		f.restore(f.open(), m, 0)
		f.restore(f.open(), m, 0)
	})
}

func TestAFullDiskGetsItsSpaceBack(t *testing.T) {
	withFixture(t, func(f *fixture) {
		c := f.open()
		m := f.checkpoint(c, nil, 1000)
		f.free.Store(9e7)
		m = f.checkpoint(c, m.Files, 2000)
		pass(time.Hour)
		f.wantFiles(1)
		f.wantLog("needs a writable disk with enough room")
		if n := f.blobs.read.Load(); n != 0 {
			f.Errorf("%d bytes were read for a disk without room", n)
		}
		f.free.Store(1e6)
		pass(time.Second)
		f.wantFiles(0)
		f.restore(c, m, 3000)
		f.free.Store(1e9)
		m = f.checkpoint(c, m.Files)
		pass(2 * maxRetryDelay)
		f.restore(c, m, 0)
		f.wantLog("no longer being retried")
	})
}

func TestAnUnusableDirectoryIsAWarning(t *testing.T) {
	withFixture(t, func(f *fixture) {
		f.dir = filepath.Join(f.dir, "file")
		f.must(os.WriteFile(f.dir, nil, 0o600))
		c := f.open()
		f.wantLog("the local copy cannot be written")
		f.restore(c, f.checkpoint(c, nil, 1000), 1000)
	})
}

func TestCorruptOriginalsAreWrittenAgain(t *testing.T) {
	for _, packer := range []*snapshot.Packer{nil, snapshot.NewPacker(1 << 20)} {
		withFixture(t, func(f *fixture) {
			f.packer = packer
			c := f.open()
			m := f.checkpoint(c, nil, 100, 100_000, 100, -100)
			f.corrupt(m, 1)
			f.corrupt(m, 3)
			f.restore(c, m, 0)
			f.blobs.Script(storagetest.Fault{Op: storagetest.GetRange, Times: 6, Err: errors.New("timeout")})
			f.checkpoint(c, nil) // The files are no longer the newest, but a retained checkpoint needs them.
			pass(time.Minute)
			f.read(f.blobs, m)
			f.wantLog("was written again")
			f.wantFiles(0)
		})
	}
}

func TestAShortRunVerifiesTheOriginalsThatItKeeps(t *testing.T) {
	for failures, want := range map[int]string{1: "was written again", 1000: "too short to verify"} {
		withFixture(t, func(f *fixture) {
			c := f.open()
			m := f.checkpoint(c, nil, 100)
			f.corrupt(m, 0)
			f.restore(c, m, 0)
			f.blobs.Script(storagetest.Fault{Op: storagetest.GetRange, Times: failures, Err: errors.New("timeout")})
			f.checkpoint(c, m.Files)
			c.Close(false)
			f.wantLog(want)
		})
	}
}

func TestAnOriginalWithoutACopyIsLost(t *testing.T) {
	withFixture(t, func(f *fixture) {
		c := f.open()
		m := f.checkpoint(c, nil, 100, 100)
		f.corrupt(m, 0)
		f.restore(c, m, 0)
		f.must(os.RemoveAll(f.dir))
		pass(time.Minute)
		if !c.IsLost(blobOf(m, 0)) || c.IsLost(blobOf(m, 1)) {
			f.Errorf("lost: %v, want only the first file", c.lost)
		}
	})
}

func TestARepairNeitherRevivesNorOverwritesOtherFiles(t *testing.T) {
	withFixture(t, func(f *fixture) {
		c := f.open()
		f.restore(c, f.checkpoint(c, nil, -100, 100), 0)
		f.beginLineage("second")
		f.checkpoint(nil, nil, -100)
		puts := f.blobs.Calls(storagetest.Put)
		pass(time.Minute)
		if n := f.blobs.Calls(storagetest.Put) - puts; n != 0 || f.blobs.read.Load() != 100 {
			f.Errorf("%d files were written after reading %d bytes", n, f.blobs.read.Load())
		}
	})
}

// The copy of an earlier release spares an upgraded job its download.
func TestTheStoredFormIsUnchanged(t *testing.T) {
	it := newItem("lineage", "job/chk-1", snapshot.File{Name: "op-0-a1", Size: 9, CRC: 0xe3069283})
	for _, version := range []string{"v2", "v3"} {
		stored, err := os.ReadFile(filepath.Join("testdata", version, it.key))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := readVerified(bytes.NewReader(stored), it, 0, 9); string(got) != "123456789" {
			t.Errorf("%s: got %q, %v", version, got, err)
		}
		if written := localFile(it, []byte("123456789")); version == "v3" && !bytes.Equal(written, stored) {
			t.Errorf("wrote %x, want %x", written, stored)
		}
	}
}

func TestAnotherFileWithTheSameSizeAndChecksumIsRefused(t *testing.T) {
	var base, delta bytes.Buffer
	_, _, _ = snapshot.NewFileWriter(&base, snapshot.S2).Close()
	_, _, _ = snapshot.NewDeltaWriter(&delta, snapshot.S2).Close()
	own, other := itemWith("delta", delta.Bytes()), itemWith("base", base.Bytes())
	if own.File != other.File || bytes.Equal(base.Bytes(), delta.Bytes()) {
		t.Fatalf("the files do not collide: %+v and %+v", own.File, other.File)
	}
	if _, err := readVerified(bytes.NewReader(localFile(other, base.Bytes())), own, 0, own.Size); err == nil {
		t.Error("the base has stood in for the delta")
	}
}

func itemWith(name string, content []byte) item {
	sums := localdisk.Sums{Blocks: blocks}
	_, _ = sums.Write(content)
	return item{File: snapshot.File{Size: sums.Size, CRC: sums.CRC}, key: digest(name)}
}

func localFile(it item, content []byte) []byte {
	sums := localdisk.Sums{Blocks: blocks}
	_, _ = sums.Write(content)
	const mask = localdisk.Mask(0x0123456789abcdef)
	file := slices.Concat(content, trailer(&sums, it, mask))
	mask.Apply(file[:len(content)], 0)
	return file
}

func FuzzReadVerified(f *testing.F) {
	content := bytes.Repeat([]byte("0123456"), 20_000)
	it := itemWith("file", content)
	size, intact := uint32(len(content)), localFile(it, content)
	f.Add(uint32(blockSize-1), uint32(2), uint32(blockSize), byte(1), uint32(0))
	f.Add(uint32(0), size-1, uint32(0), byte(0), uint32(0))
	f.Fuzz(func(t *testing.T, off, n, at uint32, flip byte, cut uint32) {
		off %= size
		n = 1 + n%(size-off)
		stored := slices.Clone(intact)
		stored[at%uint32(len(stored))] ^= flip
		stored = stored[:len(stored)-int(cut%size)]
		got, err := readVerified(bytes.NewReader(stored), it, int64(off), int64(n))
		mustMatch := err == nil || bytes.Equal(stored, intact)
		if mustMatch && !bytes.Equal(got, content[off:off+n]) {
			t.Errorf("got other content; error: %v", err)
		}
	})
}
