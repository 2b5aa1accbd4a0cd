package memtree

import (
	"encoding/binary"
	"slices"
	"sync/atomic"

	"github.com/weirstream/weir/internal/state/memory"
)

// generations keeps blocks allocated while a snapshot contains them. A block never moves, so any goroutine can read it
// through a view that was taken after its allocation.
//
// Arena.Freeze does not suit these snapshots. One of them is always open, which would keep the arena from shrinking, and
// a thousand per second would exhaust its 32-bit numbers within weeks.
type generations struct {
	// values is nil unless the store shares its values.
	pages, values *memory.Arena
	// current is the number of the next snapshot, which is the first that contains a new block.
	current uint64
	// open is ascending, and has the snapshots that reclaim has not seen closed.
	open []*generation
}

// generation is the owner's record of a snapshot.
type generation struct {
	number uint64
	closed atomic.Bool
	// retired has the blocks that this snapshot contains, but no newer one does.
	retired []retired
}

// retired is a page or a shared value that the store no longer has.
type retired struct {
	born   uint64
	block  memory.Handle
	shared bool
}

// seal ends the current generation.
func (g *generations) seal() *generation {
	sealed := &generation{number: g.current}
	g.current++
	g.open = append(g.open, sealed)
	return sealed
}

// contained reports whether a snapshot may contain a block that the store has.
func (g *generations) contained(born uint64) bool {
	return len(g.open) > 0 && g.open[len(g.open)-1].number >= born
}

func (g *generations) retire(r retired) { g.passOn(r, g.open) }

func (g *generations) retireValue(it item) {
	if it.shared {
		value, born := parseReference(it.value)
		g.retire(retired{born, value.Block, true})
	}
}

// passOn leaves a block to the newest of some snapshots, or frees it if they are all older than the block.
func (g *generations) passOn(r retired, to []*generation) {
	switch last := len(to) - 1; {
	case last >= 0 && to[last].number >= r.born:
		to[last].retired = append(to[last].retired, r)
	case r.shared:
		g.values.Free(r.block)
	default:
		g.pages.Free(r.block)
	}
}

// reclaim frees the blocks that only closed snapshots contain.
func (g *generations) reclaim() {
	for i := len(g.open) - 1; i >= 0; i-- {
		if s := g.open[i]; s.closed.Load() {
			for _, r := range s.retired {
				g.passOn(r, g.open[:i])
			}
			g.open = slices.Delete(g.open, i, i+1)
		}
	}
}

const handleBytes = 4

// appendReference appends what a page stores for a shared value.
func appendReference(dst []byte, value memory.Span, born uint64) []byte {
	dst = binary.LittleEndian.AppendUint32(dst, uint32(value.Block))
	return binary.AppendUvarint(binary.AppendUvarint(dst, uint64(value.Len)), born)
}

func parseReference(b []byte) (value memory.Span, born uint64) {
	size, n := binary.Uvarint(b[handleBytes:])
	born, _ = binary.Uvarint(b[handleBytes+n:])
	return memory.Span{Block: memory.Handle(binary.LittleEndian.Uint32(b)), Len: int(size)}, born
}
