package avroplan

// PartBytes returns the memory that Decode would allocate for the elements of the slices and maps in src,
// and for the targets of its pointers. It leaves out the contents of strings and byte slices.
func (p *Plan) PartBytes(src []byte) int {
	r := reader{src: src}
	r.measure(p.root, 0, 0, false)
	return r.parts
}

// measure announces the parts of the value at position i to the arena. It does not
// validate the input. If last is true, no part follows the value, so measure stops after
// the last part and its result is meaningless. Only Packed.AppendAvro measures with a program that packs.
func (r *reader) measure(p *program, i, depth int, last bool) int {
	if depth > maxDepth {
		return declined
	}
	src, steps := r.src, p.steps
	if last {
		steps = steps[:p.measured]
	}
	for k := 0; k < len(steps) && uint(i) < uint(len(src)); k++ {
		s := &steps[k]
		if s.isPackedAt(src, i) {
			i = r.unpacker.unpack(s, src, i)
			continue
		}
		var n int
		switch s.op {
		case opString, opBytes:
			n, i = count(src, i, 1)
			r.expect(n)
			i += n
		case opTime, opExactTime, opZonedTime, opAppendText, opText, opBinary, opJSON, opMessage:
			n, i = count(src, i, 1)
			i += n
		case opFloat32:
			i += 4
		case opFloat64:
			i += 8
		case opFixed:
			i += s.length
		case opLongs, opSlice, opArray, opMap:
			i = r.measureList(s, i, depth+s.levels, last && k == len(steps)-1)
		case opNilable:
			i++
			if src[i-1] != 0 {
				i = r.measure(s.elem, i, depth+s.levels, last && k == len(steps)-1)
			}
		case opOptional, opTarget:
			if s.op == opOptional {
				i++
				if src[i-1] == 0 {
					continue
				}
			}
			r.parts += int(s.elem.size)
			if !s.elem.hasPointers {
				r.expect(roundUp(int(s.elem.size)))
			}
			i = r.measure(s.elem, i, depth+s.levels, last && k == len(steps)-1)
		default:
			i = skipLongs(src, i, 1)
		}
	}
	return i
}

func (r *reader) measureList(s *step, i, depth int, last bool) int {
	n, i := count(r.src, i, 1)
	switch s.op {
	case opMap: // A map has free slots, and holds its old table while it grows.
		r.parts += 3 * n * int(s.key.size+s.elem.size)
	case opLongs, opSlice:
		r.parts += n * int(s.elem.size)
	}
	if s.op != opMap && !s.elem.hasPointers {
		if s.op != opArray {
			r.expect(roundUp(n * int(s.elem.size)))
		}
		if last {
			return declined
		}
	}
	if s.op == opLongs {
		return endOfList(r.src, skipLongs(r.src, i, n), n)
	}
	for k := 0; k < n && uint(i) < uint(len(r.src)); k++ {
		if s.op == opMap {
			i = r.measure(s.key, i, depth, false)
		}
		i = r.measure(s.elem, i, depth, last && k == n-1)
	}
	return endOfList(r.src, i, n)
}

func skipLongs(src []byte, i, n int) int {
	for ; n > 0 && uint(i) < uint(len(src)); i++ {
		n -= int(^src[i] >> 7)
	}
	return i
}
