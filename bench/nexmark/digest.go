package main

import (
	"fmt"
	"sync"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/nexmark"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// digest identifies a multiset of rows: their number, and the sum of their hashes.
type digest struct {
	rows int64
	sum  uint64
}

func (d digest) String() string { return fmt.Sprintf("%d rows with the sum %x", d.rows, d.sum) }

// hash is the hash of a sequence of fields. Digest.java computes the same.
type hash uint64

func (h hash) ints(values ...int64) hash {
	for _, v := range values {
		z := uint64(h) + uint64(v) + 0x9e3779b97f4a7c15
		z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
		z = (z ^ z>>27) * 0x94d049bb133111eb
		h = hash(z ^ z>>31)
	}
	return h
}

// texts adds strings, which must be ASCII, with the function of Java's String.hashCode.
func (h hash) texts(values ...string) hash {
	for _, s := range values {
		var code int32
		for i := range len(s) {
			code = 31*code + int32(s[i])
		}
		h = h.ints(int64(code))
	}
	return h
}

func (h hash) bid(b nexmark.Bid) hash {
	return h.ints(b.Auction, b.Bidder, b.Price, b.DateTime).texts(b.Channel, b.URL, b.Extra)
}

func (h hash) auction(a nexmark.Auction) hash {
	return h.ints(a.ID, a.InitialBid, a.Reserve, a.DateTime, a.Expires, a.Seller, a.Category).texts(a.ItemName, a.Description, a.Extra)
}

// collector adds up the digests of the subtasks of a job.
type collector struct {
	mu    sync.Mutex
	total digest
}

// appends ends a query whose rows are final. If out is nil, the rows are discarded.
func appends[T any](rows stream.Stream[T], out *collector, hashOf func(T) hash) {
	updates(rows, out, nil, hashOf)
}

// updates ends a query in which a row replaces the previous row with its key, so that only the last
// row of each key counts. All rows of a key must come from one subtask.
func updates[T any](rows stream.Stream[T], out *collector, keyOf, hashOf func(T) hash) {
	if out == nil {
		stream.To(rows, "results", connector.Discard[T]())
		return
	}
	hashes := stream.Map(rows, func(row T) rowHash {
		if keyOf == nil {
			return rowHash{row: hashOf(row)}
		}
		return rowHash{row: hashOf(row), key: keyOf(row), replaces: true}
	})
	none := stream.ProcessUnkeyed(hashes, "digest", func(*state.Registry) *digester {
		return &digester{out: out, last: map[hash]hash{}}
	})
	stream.To(none, "results", connector.Discard[struct{}]())
}

type rowHash struct {
	row, key hash
	replaces bool
}

// digester computes the digest of one subtask. It needs no state, because the job does not restart.
type digester struct {
	out  *collector
	own  digest
	last map[hash]hash
}

func (d *digester) Process(_ *stream.Ctx[stream.NoKey, struct{}], h rowHash) error {
	d.own.rows++
	d.own.sum += uint64(h.row)
	if h.replaces {
		if old, ok := d.last[h.key]; ok {
			d.own.rows--
			d.own.sum -= uint64(old)
		}
		d.last[h.key] = h.row
	}
	return nil
}

func (d *digester) EndInput(*stream.Ctx[stream.NoKey, struct{}]) error {
	d.out.mu.Lock()
	defer d.out.mu.Unlock()
	d.out.total.rows += d.own.rows
	d.out.total.sum += d.own.sum
	return nil
}
