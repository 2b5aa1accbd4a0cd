package file

import (
	"context"
	"errors"
	"hash/crc32"
	"io"
	"io/fs"
	"slices"
	"time"
)

// This file finds the digests of contents, by which a watching source distinguishes a changed file from one that was
// only touched, uploaded again or renamed.

// batchFiles and batchBytes limit a batch of files whose digests are computed together.
const (
	batchFiles = 256
	batchBytes = 64 << 20
)

// contentDigest reads the stored bytes of a file, and returns a digest that is not 0. If the file has changed or is
// missing, the result is 0 without an error, because a later listing shows what has become of it.
func contentDigest(ctx context.Context, s Storage, f Info) (digest int64, err error) {
	defer recoverAs(&err)
	digest, readErr := checksum(ctx, pin(s, f), f)
	now, err := s.Stat(ctx, f.Path)
	if errors.Is(err, fs.ErrNotExist) || err == nil && !sameVersion(now, f) {
		return 0, nil
	}
	if err := errors.Join(readErr, err); err != nil {
		return 0, err
	}
	return digest, nil
}

// checksum joins two CRCs. They detect accidental changes as a CRC of 64 bits does, and processors compute them at
// several gigabytes per second.
func checksum(ctx context.Context, s Storage, f Info) (int64, error) {
	r, err := s.Open(ctx, f.Path, 0)
	if err != nil {
		return 0, err
	}
	defer r.Close()
	high, low := crc32.NewIEEE(), crc32.New(crc32.MakeTable(crc32.Castagnoli))
	both := io.MultiWriter(high, low)
	const step = 1 << 20 // A local file ignores ctx, so the loop checks it.
	for left := f.Size; left > 0; left -= step {
		if _, err := io.CopyN(both, r, min(left, step)); err != nil {
			return 0, err
		}
		if err := ctx.Err(); err != nil {
			return 0, err
		}
	}
	if sum := int64(high.Sum32())<<32 | int64(low.Sum32()); sum != 0 {
		return sum, nil
	}
	return 1, nil
}

// contentDigests calls contentDigest for each file. It returns 0 for a file that cannot be read, and the first such error.
func (e *enumerator) contentDigests(ctx context.Context, files []Info) ([]int64, error) {
	digests, errs := make([]int64, len(files)), make([]error, len(files))
	e.inParallel(ctx, len(files), func(i int) { digests[i], errs[i] = contentDigest(ctx, e.storage, files[i]) })
	for i, err := range errs {
		if err != nil {
			return digests, &ReadError{files[i].Path, err}
		}
	}
	return digests, ctx.Err()
}

// fitInBatch returns how many of the first files stay within the limits of a batch.
func fitInBatch(files []Info) (n int) {
	left := int64(batchBytes)
	for n < min(len(files), batchFiles) && files[n].Size <= left {
		left -= files[n].Size
		n++
	}
	return n
}

// digester holds the state of digestRest.
type digester struct {
	// queue holds the remembered files of the last listing whose content is not known.
	queue []Info
	busy  bool
	// failed holds the digestOf each file that this attempt has tried in vain. An archived object fails each time.
	failed map[int64]bool
}

// digestRest computes the digests of the queue in the background, so that a backlog or a large file is not delayed.
func (e *enumerator) digestRest() {
	d := &e.digester
	if d.busy || len(d.queue) == 0 {
		return
	}
	n := max(1, fitInBatch(d.queue))
	batch := slices.DeleteFunc(slices.Clone(d.queue[:n]), func(f Info) bool {
		r, _ := e.seen.get(pathDigest(f.Path))
		return r.content != 0 || d.failed[digestOf(f)]
	})
	d.queue, d.busy = d.queue[n:], true
	if len(d.queue) == 0 {
		d.queue = nil // The empty slice would keep all paths in memory.
	}
	// The engine regards a call without a delay as a part of the source's start, and would wait for it.
	const delay = time.Nanosecond
	e.ctx.CallAsync(func(ctx context.Context) (any, error) {
		digests, _ := e.contentDigests(ctx, batch) // The reader of a file reports why it cannot be read.
		return digests, nil
	}, func(result any, err error) error {
		if err != nil {
			return err
		}
		for i, digest := range result.([]int64) {
			e.storeDigest(batch[i], digest)
		}
		d.busy = false
		e.digestRest()
		return nil
	}, delay, 0)
}

func (e *enumerator) storeDigest(f Info, digest int64) {
	if digest == 0 {
		e.digester.failed[digestOf(f)] = true
		return
	}
	e.seen.update(pathDigest(f.Path), func(r *fileRecord) {
		if r.hasVersionOf(f) {
			r.content = digest
		}
	})
}
