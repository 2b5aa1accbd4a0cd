package join

import (
	"unsafe"

	"github.com/weirstream/weir/internal/operator/recordlog"
	"github.com/weirstream/weir/internal/state/memory"
)

// prefetchedBytes is how much of a record is prefetched. Its size is not known before its header has been loaded.
const prefetchedBytes = 192

func prefetchRecord(r *recordlog.Record) {
	memory.Prefetch([]uintptr{uintptr(unsafe.Pointer(r))}, prefetchedBytes)
}

// prefetch starts to load the newest record of a chain if the chain may have a hash.
func (l *log) prefetch(k link, hash uint32) {
	if l.leadsTo(k, hash) {
		prefetchRecord(l.at(k.position()))
	}
}

// prefetchBefore is called for each record of a long chain, with the distance to the next. If the chain has much of the
// log, it starts to load the part of the log that the search will reach a few records later.
func prefetchBefore(r *recordlog.Record, distance recordlog.Position) {
	const leadBytes, wordBytes = 4 << 10, 8
	if bytes := uintptr(distance) * wordBytes; distance < leadBytes/4/wordBytes {
		memory.Prefetch([]uintptr{uintptr(unsafe.Pointer(r)) - leadBytes - bytes}, bytes)
	}
}

// chainWalk is the position of a search for a hash.
type chainWalk struct {
	next link
	hash uint32
}

// prefetchChains loads the chains with several records that a batch of an input will search, up to the length of a full
// chain. Each record tells where the next one is, so a search alone waits for one cache miss after the other. This
// follows the chains in turns, so that their misses overlap.
func (l *intervalLogs) prefetchChains(input int, hashes []uint32) {
	log, walks := &l.logs[1-input], l.walks[:0]
	for i, b := range l.buckets {
		if k := b[1-input]; k.count() > 1 && log.leadsTo(k, hashes[i]) {
			log.prefetch(k, hashes[i])
			walks = append(walks, chainWalk{k, hashes[i]})
		}
	}
	l.walks = walks
	for range maxCount {
		unfinished := walks[:0]
		for _, w := range walks {
			w.next = link(log.at(w.next.position()).Note)
			if log.leadsTo(w.next, w.hash) {
				prefetchRecord(log.at(w.next.position()))
				unfinished = append(unfinished, w)
			}
		}
		walks = unfinished
	}
}
