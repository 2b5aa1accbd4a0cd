package avro

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"strings"
	"testing"

	"github.com/ulikunitz/xz"
	"github.com/ulikunitz/xz/lzma"
)

func TestXZ(t *testing.T) {
	content := make([]byte, 1<<20)
	var b bytes.Buffer
	w, err := xz.WriterConfig{DictCap: 1 << 16}.NewWriter(&b)
	if err != nil {
		t.Fatal(err)
	}
	_, err = w.Write(content)
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	decompress, err := newDecompressor("xz")
	if err != nil {
		t.Fatal(err)
	}
	withDictionary := func(size int64) []byte {
		stored := bytes.Clone(b.Bytes())
		header := stored[xz.HeaderLen:] // of the block: size, flags, filter, length, dictionary, padding, checksum
		header[4] = lzma.EncodeDictCap(size)
		binary.LittleEndian.PutUint32(header[8:], crc32.ChecksumIEEE(header[:8]))
		return stored
	}
	if got, err := decompress(nil, withDictionary(maxDictionary)); err != nil || !bytes.Equal(got, content) {
		t.Errorf("%d bytes, %v", len(got), err)
	}
	if _, err := decompress(nil, withDictionary(1<<31)); err == nil || !strings.Contains(err.Error(), "dictionary is larger than the limit") {
		t.Errorf("large dictionary: %v", err)
	}
	if _, err := decompress(nil, b.Bytes()[:b.Len()/2]); err == nil {
		t.Error("a truncated block was read")
	}
	if _, err := decompress(nil, bytes.Repeat(b.Bytes(), maxBlock/len(content)+1)); !errors.Is(err, errLargeBlock) {
		t.Errorf("large block: %v", err)
	}
}
