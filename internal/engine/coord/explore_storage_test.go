//go:build long

package coord

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

// durableState is the state that outlives all processes: the blobs of all directories, the
// brokers, and the data that the checks derive from them.
type durableState struct {
	blobs    map[string][]byte // by path, "/weir/job/chk-1/_metadata"; never written to
	blobsSum uint64
	brokers  brokers
	lineages int

	// metas and records hold the decoded blobs, by path and by root.
	metas   map[string]*snapshot.Metadata
	records map[string][]recovery.Record
	// outputs holds each job's output, by root.
	outputs map[string]output
	// copied counts the records that came with a copy, by root.
	copied map[string]int
	// losses counts the ledgers that were lost.
	losses int
	// decoded caches decoded metadata by its encoding. All clones share it.
	decoded map[string]*snapshot.Metadata
}

func newDurableState() *durableState {
	return &durableState{
		blobs: map[string][]byte{}, brokers: newBrokers(), metas: map[string]*snapshot.Metadata{},
		records: map[string][]recovery.Record{}, outputs: map[string]output{}, copied: map[string]int{}, decoded: map[string]*snapshot.Metadata{},
	}
}

func (l *durableState) clone() *durableState {
	c := *l
	c.blobs, c.metas, c.brokers = maps.Clone(l.blobs), maps.Clone(l.metas), l.brokers.clone()
	c.records, c.outputs = maps.Clone(l.records), maps.Clone(l.outputs)
	c.copied = maps.Clone(l.copied)
	for root, records := range c.records {
		c.records[root] = slices.Clip(records)
	}
	return &c
}

// sum returns a hash that distinguishes durable states.
func (l *durableState) sum() uint64 {
	sum := mix(l.blobsSum) + mix(uint64(l.losses)<<32^uint64(l.lineages)) + l.brokers.sum()
	for root, o := range l.outputs {
		sum += mix(hashOf(root) ^ o.sum)
	}
	return sum
}

var explorerSeed = maphash.MakeSeed()

func hashOf(s string) uint64 { return maphash.String(explorerSeed, s) }

func (l *durableState) put(path string, data []byte) {
	l.drop(path)
	l.blobs[path] = data
	l.blobsSum += mix(hashOf(path) ^ mix(maphash.Bytes(explorerSeed, data)))
}

func (l *durableState) drop(path string) {
	if data, ok := l.blobs[path]; ok {
		l.blobsSum -= mix(hashOf(path) ^ mix(maphash.Bytes(explorerSeed, data)))
		delete(l.blobs, path)
		delete(l.metas, path)
	}
}

// copyDirectory atomically copies a job's directory, unless it was already copied.
func (l *durableState) copyDirectory(from, to string, base []int) {
	if _, ok := l.copied[to]; ok {
		return
	}
	for at, data := range maps.Clone(l.blobs) {
		rest, ok := strings.CutPrefix(at, from+"/")
		if !ok {
			continue
		}
		l.put(to+"/"+rest, data)
		if m := l.metas[at]; m != nil {
			l.metas[to+"/"+rest] = m
		}
	}
	l.records[to] = slices.Clone(l.records[from])
	l.copied[to] = len(l.records[to])
	l.outputs[to] = output{base: base}
}

// loseLedger atomically deletes the ledger of a directory.
func (l *durableState) loseLedger(root string) {
	for at := range l.blobs {
		if strings.HasPrefix(at, root+"/job/ledger/") {
			l.drop(at)
		}
	}
	delete(l.records, root)
	if _, copied := l.copied[root]; copied {
		l.copied[root] = 0
	}
	l.losses++
}

// newestCheckpoint returns the directory of the checkpoint with the largest id in root, or "".
func (l *durableState) newestCheckpoint(root string) string {
	var id int64
	for at, m := range l.metas {
		if strings.HasPrefix(at, root+"/") {
			id = max(id, m.ID)
		}
	}
	if id == 0 {
		return ""
	}
	return root + "/" + snapshot.CheckpointDir("job", id)
}

// blobsOf is the storage of one directory, as the running fiber sees it. An operation is a separate
// step if another process can change or observe its result or effect. Other operations belong to
// the previous step.
type blobsOf struct {
	u    *universe
	root string // "/weir"
}

var _ storage.Blobs = blobsOf{}

var (
	errKilled  = errors.New("the process was killed")
	errStorage = errors.New("the storage did not answer")
)

func (b blobsOf) String() string { return b.root }

// MaxConcurrentRequests keeps all requests on the running fiber. The two reads that check the ledger then come in
// the less safe order: the known record first.
func (blobsOf) MaxConcurrentRequests() int { return 1 }

func (b blobsOf) path(name string) string { return b.root + "/" + name }

// isLedger recognizes ledger records, which never change once written.
func isLedger(name string) bool { return strings.Contains(name, "/ledger/") }

func (b blobsOf) PutIfAbsent(_ context.Context, name string, data []byte) error {
	path := b.path(name)
	return b.u.change("put", path, func() error {
		if _, taken := b.u.blobs[path]; taken {
			return fmt.Errorf("%s: %w", path, storage.ErrExists)
		}
		b.u.put(path, data)
		return b.u.written(b.root, path, data)
	})
}

func (b blobsOf) Put(_ context.Context, name string, write func(io.Writer) error) error {
	var buf bytes.Buffer
	if err := write(&buf); err != nil {
		return err
	}
	path := b.path(name)
	return b.u.change("file", path, func() error {
		b.u.put(path, buf.Bytes())
		return nil
	})
}

func (b blobsOf) Delete(_ context.Context, name string) error {
	path := b.path(name)
	return b.u.change("delete", path, func() error {
		b.u.deleting(b.root, path)
		b.u.drop(path)
		return nil
	})
}

func (b blobsOf) Get(_ context.Context, name string) ([]byte, error) {
	path := b.path(name)
	_, there := b.u.blobs[path]
	mayChange := !there || !isLedger(name) || b.u.sc.losesLedger()
	if strings.HasSuffix(name, "/ledger/"+recovery.SummaryName) {
		mayChange = b.u.sc.summaries
	}
	if mayChange {
		if err := b.u.step("get", path); err != nil {
			return nil, err
		}
	}
	return b.get(path)
}

func (b blobsOf) get(path string) ([]byte, error) {
	if b.u.current.dead {
		return nil, errKilled
	}
	data, ok := b.u.blobs[path]
	if !ok {
		b.u.learned("absent")
		return nil, fmt.Errorf("%s: %w", path, storage.ErrNotFound)
	}
	b.u.learnedBytes(data)
	return data, nil
}

func (b blobsOf) GetRange(_ context.Context, name string, off, n int64) ([]byte, error) {
	path := b.path(name)
	if off == 0 {
		if err := b.u.step("read", path); err != nil {
			return nil, err
		}
	}
	data, err := b.get(path)
	switch {
	case err != nil:
		return nil, err
	case off < 0 || n < 0 || off+n > int64(len(data)):
		return nil, io.ErrUnexpectedEOF
	}
	return data[off : off+n], nil
}

func (b blobsOf) List(_ context.Context, prefix string, fn func(name string, size int64) error) error {
	if !isLedger(prefix) { // records that are not listed yet are probed by number
		if err := b.u.step("list", b.path(prefix)); err != nil {
			return err
		}
	}
	if b.u.current.dead {
		return errKilled
	}
	var names []string
	for path := range b.u.blobs {
		if strings.HasPrefix(path, b.path(prefix)) {
			names = append(names, path)
		}
	}
	slices.Sort(names)
	for _, path := range names {
		b.u.learned(path)
		if err := fn(strings.TrimPrefix(path, b.root+"/"), int64(len(b.u.blobs[path]))); err != nil {
			return err
		}
	}
	b.u.learned("end")
	return nil
}
