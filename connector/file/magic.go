package file

import (
	"bytes"
	"fmt"
	"regexp"
	"strconv"

	"github.com/weirstream/weir/connector"
)

// magicBytes is how much of a file is needed to recognize it: the header of a tar archive.
const magicBytes = 512

// A bzip2 stream begins with printable characters, so the test includes the magic number of its
// first block, or of its end.
var bzip2Marks = [][]byte{[]byte("1AY&SY"), []byte("\x17\x72\x45\x38\x50\x90")}

// compressionOf recognizes a supported compression by the first bytes of a file.
func compressionOf(head []byte) Compression {
	switch {
	case bytes.HasPrefix(head, []byte("\x1f\x8b\x08")):
		return Gzip
	case bytes.HasPrefix(head, []byte("\x28\xb5\x2f\xfd")), isSkippableFrame(head):
		return Zstd
	case isBzip2(head):
		return Bzip2
	}
	return Uncompressed
}

// isSkippableFrame recognizes the frame with which pzstd begins a file.
func isSkippableFrame(head []byte) bool {
	return len(head) >= 4 && head[0]&0xf0 == 0x50 && string(head[1:4]) == "\x2a\x4d\x18"
}

var binaryByte = regexp.MustCompile(`[\x00-\x08\x0e-\x1a\x{fffd}]`)

func isBzip2(head []byte) bool {
	if len(head) < 14 || string(head[:3]) != "BZh" || head[3] < '1' || head[3] > '9' {
		return false
	}
	mark := head[4:10]
	return (bytes.Equal(mark, bzip2Marks[0]) || bytes.Equal(mark, bzip2Marks[1])) && binaryByte.Match(head[:min(len(head), 32)])
}

const (
	unpack     = "unpack it first"
	decompress = "decompress it first, or use gzip, zstd or bzip2"
)

// notText lists the files that the text formats reject. Each magic number has an unprintable byte.
var notText = []struct{ mark, what, remedy string }{
	{"PK\x03\x04", "a zip archive, or a spreadsheet such as xlsx or ods", "unpack it first, or save the sheet as CSV"},
	{"PK\x05\x06", "a zip archive", unpack},
	{"PK\x07\x08", "a zip archive", unpack},
	{"7z\xbc\xaf\x27\x1c", "a 7z archive", unpack},
	{"Rar!\x1a\x07", "a rar archive", unpack},
	{"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1", "an Office document such as xls", "save the sheet as CSV"},
	{"\xfd7zXZ\x00", "compressed with xz", decompress},
	{"\x5d\x00\x00", "compressed with lzma", decompress},
	{"LZIP\x01", "compressed with lzip", decompress},
	{"\x04\x22\x4d\x18", "compressed with lz4", decompress},
	{"\x02\x21\x4c\x18", "compressed with lz4", decompress},
	{"\x89LZO\x00", "compressed with lzop", decompress},
	{"\xff\x06\x00\x00sNaPpY", "compressed with snappy", decompress},
	{"\x82SNAPPY\x00", "compressed with snappy", decompress},
	{"\xff\x06\x00\x00S2sTwO", "compressed with s2", decompress},
	{"\x1f\x9d", "compressed with compress (.Z)", decompress},
	{"PAR1\x15", "a Parquet file", "read it with parquet.Format"},
	{"Obj\x01", "an Avro file", "read it with avro.Format"},
}

// requireText returns a fatal error if head, which is already decompressed, is the beginning
// of an archive or of another known binary format.
func requireText(head []byte) error {
	refuse := func(what, remedy string) error {
		return connector.Fatal(fmt.Errorf("the file is not text but %s; %s, or skip it with file.Ignore", what, remedy))
	}
	for _, kind := range notText {
		if bytes.HasPrefix(head, []byte(kind.mark)) {
			return refuse(kind.what, kind.remedy)
		}
	}
	if isTar(head) {
		return refuse("a tar archive", unpack)
	}
	if inner := compressionOf(head); inner != Uncompressed {
		return refuse("compressed a second time, with "+inner.String(), "decompress it first")
	}
	return nil
}

// isTar verifies the checksum of a tar header, which all variants of the format have.
func isTar(head []byte) bool {
	const from, to = 148, 156 // the checksum, which counts as spaces
	if len(head) < magicBytes || bytes.IndexByte(head[:magicBytes], 0) < 0 {
		return false
	}
	stored, err := strconv.ParseInt(string(bytes.Trim(head[from:to], " \x00")), 8, 64)
	sum := int64(0)
	for i, c := range head[:magicBytes] {
		if i >= from && i < to {
			c = ' '
		}
		sum += int64(c)
	}
	return err == nil && sum == stored
}
