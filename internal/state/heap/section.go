package heap

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"io"

	"github.com/weirstream/weir/internal/state/snapshot"
)

// streamingWriter is a GroupWriter that also takes a section without holding all of it in memory.
type streamingWriter interface {
	// StreamSection is snapshot.OperatorWriter.StreamSection.
	StreamSection(st snapshot.State, count, size int, write func(io.Writer) error) error
}

// Pieces calls emit with the pieces of a collection. It may be called again.
type Pieces func(emit func(piece []byte) error) error

// sectionBuilder writes a section of any size in bounded memory. The sizes of a section and of its values
// precede their data. So if the section exceeds limit or has a large value, the first pass over the entries
// only measures, and finish asks for a second pass.
type sectionBuilder struct {
	state           snapshot.State
	keyBytes, limit int
	// A collection above largeValue bytes is not buffered.
	largeValue int

	// data holds the entries that have not been measured and dropped, or written to out. count and size
	// count the entries and the other bytes.
	data        []byte
	count, size int
	// large holds the measured collections that have not been written yet. calls counts the calls of
	// addPieces in this pass.
	large []measuredValue
	calls int
	// out is nil in the first pass. err is its first error.
	out io.Writer
	err error

	elements, value []byte
}

// measuredValue is the number and the size of the elements in one call of addPieces.
type measuredValue struct{ call, count, size int }

// add adds an entry.
func (b *sectionBuilder) add(key, value []byte) error {
	b.count++
	if len(value) > snapshot.LargeValue && b.state.Format.Size <= 0 {
		// A large value bypasses the buffer, so that it is not copied.
		b.data = binary.AppendUvarint(snapshot.AppendItem(b.data, b.keyBytes, key), uint64(len(value)))
		return cmp.Or(b.drain(), b.write(value))
	}
	b.data = snapshot.AppendItem(snapshot.AppendItem(b.data, b.keyBytes, key), b.state.Format.Size, value)
	if len(b.data) > b.limit {
		return b.drain()
	}
	return nil
}

func (b *sectionBuilder) drain() error {
	err := b.write(b.data)
	b.data = b.data[:0]
	// The section now takes two passes anyway, so a large buffer would gain nothing.
	b.limit = snapshot.PieceBytes
	return err
}

func (b *sectionBuilder) write(p []byte) error {
	b.size += len(p)
	if b.out != nil && b.err == nil {
		_, b.err = b.out.Write(p)
	}
	return b.err
}

// addPieces adds an entry whose value is a collection, unless the collection is empty.
func (b *sectionBuilder) addPieces(key []byte, all Pieces) error {
	b.calls++
	// The second pass streams a collection that the first pass has found to be large, and whose size is thus known.
	isSecondPass := b.out != nil
	if isSecondPass && len(b.large) > 0 && b.large[0].call == b.calls {
		m := b.large[0]
		b.large = b.large[1:]
		return cmp.Or(b.beginLarge(key, m), all(func(piece []byte) error {
			_, elements := snapshot.OpenPiece(piece)
			return b.write(elements)
		}))
	}
	m := measuredValue{call: b.calls}
	b.elements = b.elements[:0]
	err := all(func(piece []byte) error {
		count, elements := snapshot.OpenPiece(piece)
		m.count += count
		m.size += len(elements)
		if m.size <= b.largeValue {
			b.elements = append(b.elements, elements...)
		}
		return nil
	})
	switch {
	case err != nil || m.count == 0:
		return err
	case m.size <= b.largeValue:
		b.value = append(binary.AppendUvarint(b.value[:0], uint64(m.count)), b.elements...)
		return b.add(key, b.value)
	}
	b.large = append(b.large, m)
	b.size += m.size
	return b.beginLarge(key, m)
}

// beginLarge adds the part of an entry that precedes its elements.
func (b *sectionBuilder) beginLarge(key []byte, m measuredValue) error {
	b.count++
	count := binary.AppendUvarint(nil, uint64(m.count))
	b.data = append(binary.AppendUvarint(snapshot.AppendItem(b.data, b.keyBytes, key), uint64(len(count)+m.size)), count...)
	return b.drain()
}

// finish writes the section, unless it is empty. again must add the same entries once more.
func (b *sectionBuilder) finish(w GroupWriter, again func() error) error {
	if b.count == 0 {
		return nil
	}
	if b.size == 0 {
		// The first pass has dropped nothing, so data is the whole section.
		return w.Section(b.state, b.count, b.data)
	}
	count, size := b.count, b.size+len(b.data)
	write := func(out io.Writer) error {
		b.data = b.data[:0]
		b.calls = 0
		b.out = out
		err := again()
		return cmp.Or(b.drain(), err) // An error of out is not one of the state.
	}
	if w, ok := w.(streamingWriter); ok {
		return w.StreamSection(b.state, count, size, write)
	}
	all := bytes.NewBuffer(make([]byte, 0, size))
	if err := write(all); err != nil {
		return err
	}
	return w.Section(b.state, count, all.Bytes())
}
