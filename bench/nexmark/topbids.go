package main

import (
	"encoding/binary"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/nexmark"
)

// topBids is an aggregator that keeps all bids with the highest price. An accumulator is empty, or
// holds that price in priceBytes and then the encoded list of the bids.
type topBids struct{ list codec.Codec[[]nexmark.Bid] }

const priceBytes = 8

func newTopBids() agg.Aggregator[nexmark.Bid, []byte, []nexmark.Bid] {
	return topBids{codec.JSON[[]nexmark.Bid]()}
}

func (topBids) Kind() string { return "top bids" }
func (topBids) Init(*[]byte) {}

func (t topBids) Add(acc *[]byte, b nexmark.Bid) error {
	if len(*acc) > 0 && b.Price < int64(binary.LittleEndian.Uint64(*acc)) {
		return nil
	}
	top, _ := t.Result(acc)
	if len(top) > 0 && top[0].Price < b.Price {
		top = nil
	}
	encoded, err := t.list.Append(binary.LittleEndian.AppendUint64((*acc)[:0], uint64(b.Price)), append(top, b))
	*acc = encoded
	return err
}

func (t topBids) Merge(acc, other *[]byte) error {
	top, _ := t.Result(other)
	for _, b := range top {
		if err := t.Add(acc, b); err != nil {
			return err
		}
	}
	return nil
}

func (t topBids) Result(acc *[]byte) ([]nexmark.Bid, bool) {
	if len(*acc) == 0 {
		return nil, false
	}
	top, err := t.list.Decode((*acc)[priceBytes:])
	if err != nil {
		panic(err) // Only Add writes accumulators.
	}
	return top, true
}
