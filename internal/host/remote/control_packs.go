package remote

import (
	"slices"

	"github.com/weirstream/weir/internal/host/remote/frame"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// The acknowledgements of a large job carry megabytes of packs. These bytes follow the JSON of their message,
// in which they would be a third larger and slow to decode.

// withoutPacks separates a message from its packs. It does not change its argument.
func withoutPacks(message any) (any, []snapshot.Packed) {
	r, ok := message.(report)
	if !ok || r.Ack == nil {
		return message, nil
	}
	packed := r.Ack.Packed
	r.Ack = new(*r.Ack)
	r.Ack.Packed = nil
	return r, packed
}

func appendPacks(b frame.Body, packed []snapshot.Packed) frame.Body {
	const overhead = 128
	size := 0
	for _, p := range packed {
		size += len(p.Data) + overhead
	}
	b = slices.Grow(b, size).Int(int64(len(packed)))
	for _, p := range packed {
		b = b.Text(p.Pack).Int(p.Offset).Bytes(p.Data)
	}
	return b
}

// readPacks reads the result of appendPacks into a decoded message.
func readPacks(f *frame.Fields, message any) error {
	for n := f.Int(); n > 0 && f.Err() == nil; n-- {
		r, ok := message.(*report)
		if !ok || r.Ack == nil {
			return frame.ErrMalformed
		}
		// The coordinator recycles each part by itself.
		r.Ack.Packed = append(r.Ack.Packed, snapshot.Packed{Pack: f.Text(), Offset: f.Int(), Data: slices.Clone(f.Bytes())})
	}
	return f.Err()
}
