package snapshot

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"

	"github.com/weirstream/weir/codec"
)

// buffers holds a writer's scratch memory. It is pooled, because page faults on fresh buffers would
// cost more than the encoding.
type buffers struct {
	raw, out []byte
	zstd     *zstd.Encoder
}

var bufferPool = sync.Pool{New: func() any { return new(buffers) }}

// GroupWriter writes the payload of one key group; see NewGroupWriter. Use FileWriter for a file
// with several payloads. GroupWriter is not safe for concurrent use.
type GroupWriter struct {
	out         *output
	version     uint32
	compression Compression
	mem         *buffers
	raw         []byte // the current chunk
	start       int64  // offset of the payload in out
	rawTotal    uint64
	operator    string
	parts       []part
	open        bool
	// skipChunks is the number of further chunks of the section to store without trying to compress
	// them. It doubles with misses, the number of consecutive attempts that saved too little.
	skipChunks, misses int
}

// part is the offset at which the sections of an operator begin in a payload.
type part struct {
	operator string
	offset   int64
}

// NewGroupWriter starts a standalone payload for key group g in w. Call Close to finish it.
func NewGroupWriter(w io.Writer, c Compression, g int) *GroupWriter {
	mem := bufferPool.Get().(*buffers)
	gw := &GroupWriter{out: &output{w: w, buf: mem.out[:0]}, version: baseVersion, compression: c, mem: mem, raw: mem.raw[:0]}
	gw.begin(g)
	return gw
}

// Operator returns a writer of the sections of one operator, whose keys are
// encoded by the given format. It may be kept and used for later key groups of
// the same file.
func (g *GroupWriter) Operator(id string, key codec.Format) *OperatorWriter {
	return &OperatorWriter{group: g, id: id, key: key}
}

// OperatorWriter writes sections of one operator.
type OperatorWriter struct {
	group *GroupWriter
	id    string
	key   codec.Format
}

// Section writes a section of state st with the count entries encoded in data. The caller may reuse
// data after the call.
func (o *OperatorWriter) Section(st State, count int, data []byte) error {
	return o.group.Section(o.id, o.key, st, count, data)
}

// Section writes a section of state st with the count entries encoded in data. The sections of one
// operator must be written consecutively.
func (g *GroupWriter) Section(operator string, key codec.Format, st State, count int, data []byte) error {
	if err := g.beginSection(operator, key, st, count, len(data)); err != nil {
		return err
	}
	if len(g.raw)+len(data) > g.chunkSize() {
		g.endChunk()
		g.chunks(data) // bypasses raw to avoid a copy
	} else {
		g.raw = append(g.raw, data...)
	}
	return g.out.err
}

// StreamSection is Section for data that write produces, which must be exactly size bytes.
func (o *OperatorWriter) StreamSection(st State, count, size int, write func(io.Writer) error) error {
	w := &sectionData{group: o.group}
	err := o.group.beginSection(o.id, o.key, st, count, size)
	if err == nil {
		o.group.endChunk()
		err = write(w)
	}
	if err == nil && w.size != size {
		return fmt.Errorf("snapshot: a section has %d bytes instead of %d", w.size, size)
	}
	return err
}

// sectionData divides the data of a section into chunks.
type sectionData struct {
	group *GroupWriter
	size  int
}

func (w *sectionData) Write(p []byte) (int, error) {
	g := w.group
	for rest := p; len(rest) > 0; {
		n := min(len(rest), g.chunkSize()-len(g.raw))
		g.raw, rest = append(g.raw, rest[:n]...), rest[n:]
		if len(g.raw) == g.chunkSize() {
			g.endChunk()
		}
	}
	w.size += len(p)
	return len(p), g.out.err
}

// beginSection writes the header of a section with size bytes of data.
func (g *GroupWriter) beginSection(operator string, key codec.Format, st State, count, size int) error {
	if !g.open {
		return errors.New("snapshot: section outside of a key group")
	}
	if g.version == baseVersion && isDeltaKind(st.Kind) {
		return fmt.Errorf("snapshot: a section of kind %s is only allowed in a delta", st.Kind)
	}
	if g.version < patchesVersion && st.Kind == MapPatchKind {
		return fmt.Errorf("snapshot: a section of kind %s is not allowed in a file of version %d", st.Kind, g.version)
	}
	if operator != g.operator || len(g.parts) == 0 {
		// Chunks hold one operator each, so that it can be read alone.
		g.endChunk()
		g.parts = append(g.parts, part{operator: operator, offset: g.out.size - g.start})
		g.operator = operator
	}
	g.skipChunks, g.misses = 0, 0
	g.raw = appendSectionHeader(g.raw, operator, &key, &st, count, size)
	return nil
}

func (g *GroupWriter) chunkSize() int {
	if g.compression == Zstd {
		return maxChunk
	}
	return fastChunk
}

// Close ends the payload and returns its size and the CRC32C of its bytes.
// The writer cannot be used afterwards.
func (g *GroupWriter) Close() (size int64, crc uint32, err error) {
	g.end()
	g.out.flush()
	g.release()
	return g.out.size, g.out.sum, g.out.err
}

func (g *GroupWriter) release() {
	g.mem.raw, g.mem.out = g.raw[:0], g.out.buf[:0]
	bufferPool.Put(g.mem)
	g.mem = nil
	g.raw = nil
	g.out.buf = nil
	g.open = false
}

func (g *GroupWriter) begin(group int) {
	g.start = g.out.size
	g.rawTotal = 0
	g.operator = ""
	g.parts = nil
	g.open = true
	h := make([]byte, 0, groupHeaderSize)
	h = append(h, groupMagic...)
	h = binary.LittleEndian.AppendUint32(h, g.version)
	h = binary.LittleEndian.AppendUint32(h, uint32(group))
	g.out.add(binary.LittleEndian.AppendUint32(h, checksum(h))...)
}

func (g *GroupWriter) end() {
	g.endChunk()
	h := make([]byte, 0, endMarkerSize)
	h = append(h, endMarker)
	h = binary.LittleEndian.AppendUint64(h, g.rawTotal)
	h = binary.LittleEndian.AppendUint64(h, uint64(g.out.size-g.start))
	g.out.add(binary.LittleEndian.AppendUint32(h, checksum(h))...)
	g.out.flushIfLarge()
	g.open = false
}

// endChunk writes the current chunk, if any.
func (g *GroupWriter) endChunk() {
	g.chunks(g.raw)
	g.raw = g.raw[:0]
}

// chunks writes raw in chunks of at most chunkSize.
func (g *GroupWriter) chunks(raw []byte) {
	for part := range slices.Chunk(raw, g.chunkSize()) {
		g.chunk(part)
	}
}

func (g *GroupWriter) chunk(raw []byte) {
	used, how := g.compress(raw)
	out := g.out.buf
	at := len(out)
	head := out[at : at+chunkHeaderSize]
	stored := out[at+chunkHeaderSize : at+chunkHeaderSize+used]
	head[0] = byte(how)
	binary.LittleEndian.PutUint32(head[1:], uint32(len(raw)))
	binary.LittleEndian.PutUint32(head[5:], uint32(used))
	binary.LittleEndian.PutUint32(head[9:], checksum(head[:9], stored))
	g.out.buf = out[:at+chunkHeaderSize+used]
	g.out.size += int64(chunkHeaderSize + used)
	g.rawTotal += uint64(len(raw))
	g.out.flushIfLarge()
}

const (
	// An attempt with S2 is a miss if it saves less than 1/minSavingShare of the bytes. Such data costs
	// the most time to compress, more than writing the saved bytes would.
	minSavingShare = 3
	// maxSkipShift caps the backoff: after consecutive misses the writer skips compression for 4, 8, 16
	// and again 16 chunks.
	maxSkipShift = 4
)

// compress writes the stored encoding of raw into the spare capacity of the output buffer, after
// room for the chunk header, and returns its length and compression. The buffer's length does not
// change.
func (g *GroupWriter) compress(raw []byte) (int, Compression) {
	g.out.buf = slices.Grow(g.out.buf, chunkHeaderSize+s2.MaxEncodedLen(len(raw)))
	room := g.out.buf[len(g.out.buf)+chunkHeaderSize : cap(g.out.buf)]
	worth := len(raw) - len(raw)/16 // a smaller saving would only slow down reading
	switch g.compression {
	case S2:
		if g.skipChunks > 0 {
			g.skipChunks--
			break
		}
		n := len(s2.Encode(room, raw)) //nolint:staticcheck // The stored format is S2, whichever format its authors now prefer.
		if n <= len(raw)-len(raw)/minSavingShare {
			g.misses = 0
		} else if len(raw) == fastChunk { // a shorter chunk is too small a sample
			g.skipChunks = 1 << min(2+g.misses, maxSkipShift)
			g.misses++
		}
		if n < worth {
			return n, S2
		}
	case Zstd:
		if packed := g.encoder().EncodeAll(raw, room[:0]); len(packed) < worth {
			return copy(room, packed), Zstd // in place unless it had outgrown room
		}
	}
	return copy(room, raw), None
}

func (g *GroupWriter) encoder() *zstd.Encoder {
	if g.mem.zstd == nil {
		enc, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(maxChunk))
		if err != nil {
			panic(fmt.Sprintf("snapshot: options of zstd: %v", err)) // constant options
		}
		g.mem.zstd = enc
	}
	return g.mem.zstd
}

// FileWriter writes a data file: the payloads of any number of key groups, and a footer that
// indexes them. It is not safe for concurrent use. Write errors are sticky, so Close reports them
// too.
type FileWriter struct {
	out    output
	group  GroupWriter
	groups []groupIndex
	number int // the current key group
	// nextYield is the time from which Yield has an effect.
	nextYield time.Time
}

// groupIndex locates a payload and its parts in a file.
type groupIndex struct {
	group          int
	offset, length int64
	parts          []part
}

// NewFileWriter starts a data file with full state in w.
func NewFileWriter(w io.Writer, c Compression) *FileWriter { return newFileWriter(w, c, baseVersion) }

// NewDeltaWriter starts a delta in w (see Chain). In each key group in which an operator's state
// has changed, the operator's first section must be of kind ChangedKeys or AllKeys. Other key
// groups may be omitted. Sections of kind RawKind are read only from the last file of a chain.
func NewDeltaWriter(w io.Writer, c Compression) *FileWriter {
	return newFileWriter(w, c, changesVersion)
}

// NewPatchWriter is like NewDeltaWriter, but also allows sections of kind MapPatchKind.
func NewPatchWriter(w io.Writer, c Compression) *FileWriter {
	return newFileWriter(w, c, patchesVersion)
}

func newFileWriter(w io.Writer, c Compression, version uint32) *FileWriter {
	mem := bufferPool.Get().(*buffers)
	f := &FileWriter{out: output{w: w, buf: mem.out[:0]}, nextYield: time.Now().Add(firstYieldAfter)}
	f.group = GroupWriter{out: &f.out, version: version, compression: c, mem: mem, raw: mem.raw[:0]}
	h := make([]byte, 0, fileHeaderSize)
	h = append(h, fileMagic...)
	h = binary.LittleEndian.AppendUint32(h, version)
	f.out.add(binary.LittleEndian.AppendUint32(h, checksum(h))...)
	return f
}

// BeginGroup starts the payload of key group g. Key groups may be written in any order, but only
// once each. The previous key group must have been ended with EndGroup.
func (f *FileWriter) BeginGroup(g int) error {
	switch {
	case f.group.open:
		return fmt.Errorf("snapshot: key group %d begins before %d has ended", g, f.number)
	case g < 0 || int64(g) > 1<<31-1:
		return fmt.Errorf("snapshot: key group %d is out of range", g)
	case f.group.mem == nil:
		return errors.New("snapshot: the file is closed")
	}
	f.number = g
	f.group.begin(g)
	return f.out.err
}

// Operator is like GroupWriter.Operator. The result always writes to the current key group.
func (f *FileWriter) Operator(id string, key codec.Format) *OperatorWriter {
	return f.group.Operator(id, key)
}

// Section is like GroupWriter.Section, for the current key group.
func (f *FileWriter) Section(operator string, key codec.Format, st State, count int, data []byte) error {
	return f.group.Section(operator, key, st, count, data)
}

// EndGroup ends the payload of the current key group.
func (f *FileWriter) EndGroup() error {
	if !f.group.open {
		return errors.New("snapshot: no key group to end")
	}
	f.group.end()
	start := f.group.start
	f.groups = append(f.groups, groupIndex{f.number, start, f.out.size - start, f.group.parts})
	return f.out.err
}

// A writer works for firstYieldAfter before Yield has an effect, and then for yieldAfter between two effects. Most small
// files are finished before the first, so few of them hold buffers at the same time.
const (
	firstYieldAfter = 5 * time.Millisecond
	yieldAfter      = time.Millisecond
)

// Yield lets other goroutines run first, so that a snapshot does not delay the processing of records. Call
// it after each key group.
func (f *FileWriter) Yield() {
	if time.Until(f.nextYield) <= 0 {
		runtime.Gosched()
		f.nextYield = time.Now().Add(yieldAfter)
	}
}

// EachGroup calls fn with the stored size of each ended key group.
func (f *FileWriter) EachGroup(fn func(group int, size int64)) {
	for _, g := range f.groups {
		fn(g.group, g.length)
	}
}

// EachPart calls fn with the stored size of the state of each operator in each ended key group.
func (f *FileWriter) EachPart(fn func(operator string, size int64)) {
	for _, g := range f.groups {
		for i, p := range g.parts {
			at := g.partRange(i)
			fn(p.operator, at.end-at.off)
		}
	}
}

// Close writes the footer and returns the size and the CRC32C of the file, for its File entry in
// _metadata. It does not close the io.Writer. It must be called exactly once, even after an error.
func (f *FileWriter) Close() (size int64, crc uint32, err error) {
	if f.group.mem == nil {
		return 0, 0, errors.New("snapshot: the file is closed")
	}
	defer f.group.release()
	if f.group.open {
		return 0, 0, errors.Join(f.out.err, fmt.Errorf("snapshot: key group %d has not ended", f.number))
	}
	footer, err := encodeFooter(f.groups, f.group.version)
	if err != nil {
		return 0, 0, err
	}
	f.out.add(footer...)
	f.out.flush()
	return f.out.size, f.out.sum, f.out.err
}
