package snapshot

import (
	"github.com/weirstream/weir/internal/state/keygroup"
)

// entryScanner reads the entries of one section. After each nextKey, the caller consumes the value.
type entryScanner struct {
	*Scanner
	head       SectionHeader
	key        Key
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
	key, err := s.item(s.head.KeyFormat.Size)
	if err != nil {
		return err
	}
	k := Key{keygroup.HashEncoded(key), key}
	s.entries++
	if s.entries > 1 && s.key.Compare(k) >= 0 {
		return s.fail(malformed("entry %d of %d is out of order", s.entries, s.head.Count))
	}
	s.key = (Key{k.Hash, append(s.key.Encoded[:0], key...)})
	if s.head.State.Kind != ChangedKeys {
		s.valueBytes, err = s.itemSize(s.head.State.Format.Size)
	}
	return err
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
