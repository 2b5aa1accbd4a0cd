package fetch

// record locates the fields of a record in its batch. It has no pointers, so that filling it needs
// no write barriers.
type record struct {
	// offset and millis are relative to the batch.
	offset, millis int64
	key, value     span
	headers        int64
	headersAt      int
}

// span locates bytes. A negative length stands for nil.
type span struct{ at, length int }

func (s span) in(src []byte) []byte {
	if s.length < 0 {
		return nil
	}
	return src[s.at : s.at+s.length : s.at+s.length]
}

// The parsers of this file read at an index and return the index after what they have read. They return
// a negative index for malformed input, and for a negative index, so one check at the end suffices.

// parse reads a record.
func (r *record) parse(src []byte, at int) int {
	length, at := parseVarint(src, at, shortBits)
	if at < 0 || length <= 0 || length > int64(len(src)-at) {
		return -1
	}
	src = src[:at+int(length)]
	r.millis, at = parseVarint(src, at+1, longBits) // The first byte is unused.
	r.offset, at = parseVarint(src, at, shortBits)
	r.key, at = parseSpan(src, at)
	r.value, at = parseSpan(src, at)
	r.headers, at = parseVarint(src, at, shortBits)
	r.headersAt = at
	for i := int64(0); i < 2*r.headers && at >= 0; i++ {
		_, at = parseSpan(src, at)
	}
	if at != len(src) || r.headers < 0 {
		return -1
	}
	return at
}

// parseSpan reads bytes that follow their length.
func parseSpan(src []byte, at int) (span, int) {
	length, at := parseVarint(src, at, shortBits)
	if length > int64(len(src)-at) {
		return span{}, -1
	}
	return span{at, int(length)}, at + int(max(length, 0))
}

// The bits of the longest varints that are accepted. They cannot overflow 32 and 64 bits.
const shortBits, longBits = 28, 63

// parseVarint reads a zigzag varint. Unlike binary.Varint, it is small enough to be inlined.
func parseVarint(src []byte, at int, bits uint) (int64, int) {
	var u uint64
	for shift := uint(0); uint(at) < uint(len(src)) && shift < bits; shift += 7 {
		b := src[at]
		at++
		u |= uint64(b&0x7f) << (shift & 63)
		if b < 0x80 {
			return int64(u>>1) ^ -int64(u&1), at
		}
	}
	return 0, -1
}
