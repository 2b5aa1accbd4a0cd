package snapshot

import (
	"crypto/sha256"
	"encoding/hex"
	"hash/maphash"
	"maps"
	"sync"
)

// listDigests computes the digest of equal list files only once. SHA-256 reads 400 MB/s on processors without its
// instructions, so 16 copies of a table of 10 MB would cost 0.4 s at each checkpoint; see BenchmarkListDigest. The zero
// value is ready, and safe for concurrent use.
type listDigests struct {
	mu    sync.Mutex
	seed  maphash.Seed
	known map[fingerprint]knownDigest
}

// fingerprint identifies a content within a process. Its seed is random, so no input can aim at a collision.
type fingerprint struct {
	size int64
	crc  uint32
	hash uint64
}

type knownDigest struct {
	get func() string
	// snapshot is the id of the last snapshot with this content.
	snapshot int64
}

// describe returns the list file with some items of a snapshot, without a name.
func (d *listDigests) describe(snapshot int64, items [][]byte) File {
	hash := d.newHash()
	out := &summingWriter{w: hash}
	_ = writeItems(out, items) // A hash does not fail.
	digest := d.find(snapshot, fingerprint{out.size, out.sum, hash.Sum64()}, items)
	return File{Size: out.size, CRC: out.sum, Digest: digest()}
}

func (d *listDigests) newHash() *maphash.Hash {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.known == nil {
		d.seed = maphash.MakeSeed()
		d.known = map[fingerprint]knownDigest{}
	}
	hash := new(maphash.Hash)
	hash.SetSeed(d.seed)
	return hash
}

// find returns a function that gives the digest of items. The caller must call it before the items change.
func (d *listDigests) find(snapshot int64, key fingerprint, items [][]byte) func() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	entry, ok := d.known[key]
	if !ok {
		maps.DeleteFunc(d.known, func(_ fingerprint, e knownDigest) bool { return e.snapshot <= snapshot-packerMemory })
		entry.get = sync.OnceValue(func() string { return digestOf(items) })
	}
	entry.snapshot = snapshot
	d.known[key] = entry
	return entry.get
}

func digestOf(items [][]byte) string {
	digest := sha256.New()
	_ = writeItems(digest, items) // A hash does not fail.
	return hex.EncodeToString(digest.Sum(nil))
}
