//go:build long

package avro

import (
	"bytes"
	"encoding/binary"
	"errors"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/twmb/avro/ocf"

	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/splitreader"
)

func TestLargeBlocksAreRefused(t *testing.T) {
	zeros := make([]byte, maxBlock+1)
	blocks := map[string][]byte{
		"lz4":    binary.LittleEndian.AppendUint32(nil, maxBlock+1),
		"snappy": append(binary.AppendUvarint(nil, maxBlock+1), "data"...),
	}
	for _, codec := range []ocf.Codec{ocf.DeflateCodec(1), ocf.MustZstdCodec(nil, nil)} {
		stored, err := codec.Compress(zeros)
		if err = errors.Join(err, codec.Close()); err != nil {
			t.Fatal(err)
		}
		blocks[codec.Name()] = stored
	}
	for codec, stored := range blocks {
		decompress, err := newDecompressor(codec)
		if err == nil {
			_, err = decompress(nil, stored)
		}
		if !errors.Is(err, errLargeBlock) {
			t.Errorf("%s: %v", codec, err)
		}
	}
}

func TestHeaderOfManyEntriesIsRefused(t *testing.T) {
	content := append(binary.AppendVarint(bytes.Clone(magic), 1<<40), make([]byte, 4*maxEntries)...)
	if _, err := read(t, source[visit](content)); err == nil || !strings.Contains(err.Error(), "limit") {
		t.Errorf("error %v", err)
	}
}

func TestBatchesAreBoundedByMemory(t *testing.T) {
	type (
		item      struct{ N int64 }
		largeItem struct {
			N       int64
			Padding [4096]byte `avro:"-"`
		}
		narrow struct{ Items []item }
		wide   struct{ Items []largeItem }
	)
	content := container(t, []narrow{{make([]item, 9000)}, {make([]item, 9000)}}, 2)
	info := file.Info{Path: "f", Size: int64(len(content))}
	split := file.Split{Info: info, To: info.Size, Next: file.Begin}
	r, err := Format[wide]().Open(file.NewPart(t.Context(), file.FS(fstest.MapFS{"f": {Data: content}}), split, file.Uncompressed))
	if err != nil {
		t.Fatal(err)
	}
	var into splitreader.Batch[wide]
	if err := errors.Join(r.Read(&into, 100), r.Close()); err != nil || len(into.Vals) != 1 {
		t.Errorf("%d values, %v, want 1", len(into.Vals), err)
	}
}
