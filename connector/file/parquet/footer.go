package parquet

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	meta "github.com/parquet-go/parquet-go/format"
)

// footerGrowth is how many times its limit a footer may take when decoded.
const footerGrowth = 8

var errEncrypted = errors.New("encrypted Parquet cannot be read; write the file without encryption")

// readFooter reads the metadata at the end of a file.
func readFooter(f io.ReaderAt, size, limit int64) (*meta.FileMetaData, error) {
	if size < 12 {
		return nil, fmt.Errorf("it cannot be read as Parquet: it has %d bytes", size)
	}
	var end [8]byte
	if err := readFull(f, end[:], size-8); err != nil {
		return nil, err
	}
	length := int64(binary.LittleEndian.Uint32(end[:]))
	switch {
	case string(end[4:]) == "PARE":
		return nil, errEncrypted
	case string(end[4:]) != "PAR1" || length > size-12:
		return nil, fmt.Errorf("it cannot be read as Parquet: it ends with %x, which is no end of a footer", end)
	case length > limit:
		return nil, overLimit(fmt.Sprintf("the footer of %d bytes", length), limit, "FooterBytes")
	}
	data := make([]byte, length)
	if err := readFull(f, data, size-8-length); err != nil {
		return nil, err
	}
	_, memory, err := measureThrift(data)
	if err != nil {
		return nil, corrupt("its footer: %w", err)
	}
	if memory/footerGrowth > limit {
		return nil, overLimit("the decoded footer", limit*footerGrowth, "FooterBytes")
	}
	footer := new(meta.FileMetaData)
	if err := decodeThrift(withMetadataValues(data), footer); err != nil {
		return nil, corrupt("its footer: %w", err)
	}
	return footer, nil
}

func readFull(f io.ReaderAt, b []byte, offset int64) error {
	n, err := f.ReadAt(b, offset)
	if n == len(b) {
		return nil
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return cmp.Or(err, io.ErrUnexpectedEOF)
}
