package snapshot

import (
	"fmt"

	"github.com/weirstream/weir/internal/state/keygroup"
)

// entryScanner reads the entries of one section. After each nextKey, the caller consumes the value.
type entryScanner struct {
	*Scanner
	head SectionHeader
	// st is what a Loader receives for head.State. It describes the map if the section holds patches.
	st *State
	// key is valid until the next call of nextKey. keyBuf backs it, unless it can stay in the scanner's buffer.
	key        Key
	keyBuf     []byte
	valueBytes int
	// entries counts the keys that were read. done is true after the last entry.
	entries int
	done    bool
}

// nextKey reads the key and the size of the value of the next entry.
func (s *entryScanner) nextKey() error {
	s.done = s.entries == s.head.Count
	if s.done {
		if s.left > 0 {
			return s.fail(malformed("%d trailing bytes after the last of %d entries", s.left, s.head.Count))
		}
		return nil
	}
	s.entries++
	encoded, err := s.item(s.head.KeyFormat.Size)
	if err != nil {
		return s.inEntry(err)
	}
	key := Key{keygroup.HashEncoded(encoded), encoded}
	// The hashes settle the order of nearly all keys, without a call.
	if key.Hash <= s.key.Hash && s.entries > 1 && key.Compare(s.key) <= 0 {
		return s.fail(malformed("entry %d of %d is out of order", s.entries, s.head.Count))
	}
	if !s.isDecompressed() { // The value may need the next chunk, which overwrites the key.
		s.keyBuf = append(s.keyBuf[:0], encoded...)
		key.Encoded = s.keyBuf
	}
	s.key = key
	if s.head.State.Kind == ChangedKeys {
		return nil
	}
	if s.valueBytes, err = s.itemSize(s.head.State.Format.Size); err != nil {
		return s.inEntry(err)
	}
	return nil
}

func (s *entryScanner) inEntry(err error) error {
	return fmt.Errorf("entry %d of %d: %w", s.entries, s.head.Count, err)
}

// rewind returns to the start of a section that was decompressed before its first key was read.
func (s *entryScanner) rewind() {
	s.left += s.at
	s.at = 0
	s.entries = 0
}

func (s *entryScanner) skipValue() error {
	after := s.left - s.valueBytes
	s.left = s.valueBytes
	err := s.skip()
	s.left = after
	return err
}

// elements consumes a value that is a list or a map. An element is valid only during the call of fn.
func (s *entryScanner) elements(fn func(Element) error) error {
	after := s.left - s.valueBytes
	count, err := s.itemSize(0) // Each element takes at least one byte.
	for err == nil && count > 0 && s.left > after {
		have := min(s.left-after, len(s.raw)-s.at)
		switch e, _, short := s.head.State.CutElement(s.raw[s.at:][:have]); {
		case short == nil:
			s.at = s.at + len(e.Encoded)
			s.left = s.left - len(e.Encoded)
			count = count - 1
			err = fn(e)
		case have == s.left-after:
			err = s.fail(short)
		default:
			err = s.need(have + 1)
		}
	}
	if err == nil && (count > 0 || s.left != after) {
		return s.fail(malformed("the elements of entry %d do not match their count", s.entries))
	}
	return err
}
