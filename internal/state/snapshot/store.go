package snapshot

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strconv"
	"time"

	"github.com/weirstream/weir/internal/base/concurrent"
	"github.com/weirstream/weir/internal/storage"
)

// maxInline is the largest byte field that is stored inside _metadata, in bytes.
const maxInline = 4 << 10

// Dir returns the directory of a snapshot. name is either that directory or its _metadata file.
func Dir(name string) string {
	if path.Base(name) == MetadataName {
		name = path.Dir(name)
	}
	if name = path.Clean(name); name == "." {
		return ""
	}
	return name
}

// Store writes m as the _metadata of dir, which turns the directory into a snapshot. The caller
// must already have stored all data files, including shared files. Enumerator state, committables,
// splits and list items larger than 4 KiB are first written to a separate file in dir. The error
// wraps storage.ErrExists if dir is already a snapshot. m is not modified.
func Store(ctx context.Context, blobs storage.Blobs, dir string, m *Metadata) error {
	return StoreWithPacks(ctx, blobs, dir, m, nil)
}

// StoreWithPacks is Store that also writes the packs, at the same time as that separate file.
func StoreWithPacks(ctx context.Context, blobs storage.Blobs, dir string, m *Metadata, packed []Packed) error {
	m, blob := moveOut(m)
	writes := []func(context.Context) error{
		func(ctx context.Context) error { return StorePacks(ctx, blobs, dir, packed) },
	}
	if len(blob) > 0 {
		writes = append(writes, func(ctx context.Context) error {
			return blobs.Put(ctx, path.Join(dir, m.Outside[0].File), func(w io.Writer) error {
				_, err := w.Write(blob)
				return err
			})
		})
	}
	if err := concurrent.All(ctx, storage.Concurrency(blobs), writes...); err != nil {
		return fmt.Errorf("store snapshot %s in %s: %w", dir, blobs, err)
	}
	b, err := EncodeMetadata(m)
	if err == nil {
		err = blobs.PutIfAbsent(ctx, path.Join(dir, MetadataName), b)
	}
	if err != nil {
		return fmt.Errorf("store snapshot %s in %s: %w", dir, blobs, err)
	}
	return nil
}

// Load reads the metadata of the snapshot at dir, which may name the directory or its _metadata.
// Its errors wrap the errors of DecodeMetadata, or ErrNotSnapshot if there is no _metadata.
func Load(ctx context.Context, blobs storage.Blobs, dir string) (*Metadata, error) {
	dir = Dir(dir)
	m, err := load(ctx, blobs, dir)
	if err != nil {
		return nil, fmt.Errorf("load snapshot %s in %s: %w", path.Join(dir, MetadataName), blobs, err)
	}
	return m, nil
}

// Salvage is like Load, for a snapshot that may be corrupt. If only byte fields stored outside
// _metadata are unreadable, it returns the rest of the metadata together with the errors for all
// those fields.
func Salvage(ctx context.Context, blobs storage.Blobs, dir string) (*Metadata, error) {
	dir = Dir(dir)
	m, err := load(ctx, blobs, dir)
	if err != nil {
		return m, fmt.Errorf("load snapshot %s in %s: %w", path.Join(dir, MetadataName), blobs, err)
	}
	return m, nil
}

// hintTimeout limits the listing in nestedSnapshotsHint, because an object store lists everything
// before it returns the first name.
const hintTimeout = 10 * time.Second

// nestedSnapshotsHint returns the suffix of an error message that points to the snapshots below
// dir, for a user who passed a job's directory, for example. It returns "" if there are none.
func nestedSnapshotsHint(ctx context.Context, blobs storage.Blobs, dir string) string {
	ctx, cancel := context.WithTimeout(ctx, hintTimeout)
	defer cancel()
	var last string
	found := 0
	// The hint is optional, so a failed listing is ignored.
	_ = blobs.List(ctx, dir, func(name string, _ int64) error {
		if path.Base(name) == MetadataName {
			last, found = Dir(name), found+1
		}
		return nil
	})
	switch found {
	case 0:
		return ""
	case 1:
		return fmt.Sprintf(", but %s is a snapshot", last)
	}
	return fmt.Sprintf(", but %d directories in it are snapshots, such as %s", found, last)
}

func load(ctx context.Context, blobs storage.Blobs, dir string) (*Metadata, error) {
	b, err := blobs.Get(ctx, path.Join(dir, MetadataName))
	if errors.Is(err, storage.ErrNotFound) {
		return nil, fmt.Errorf("%w: the directory has no %s%s (%w)", ErrNotSnapshot, MetadataName, nestedSnapshotsHint(ctx, blobs, dir), err)
	}
	if err != nil {
		return nil, err
	}
	m, err := DecodeMetadata(b)
	if err != nil {
		return nil, err
	}
	return m, m.moveIn(ctx, storage.Concurrency(blobs), func(ctx context.Context, o Outside) ([]byte, error) {
		b, err := blobs.GetRange(ctx, path.Join(dir, o.File), o.Offset, o.Size)
		switch {
		case errors.Is(err, io.ErrUnexpectedEOF):
			return nil, fmt.Errorf("file %s: %w: %w", o.File, ErrTruncated, err)
		case err != nil:
			return nil, fmt.Errorf("file %s: %w", o.File, err)
		case checksum(b) != o.CRC:
			return nil, fmt.Errorf("file %s: %w in %s", o.File, ErrChecksum, o.Field)
		}
		return b, nil
	})
}

// moveOut returns a copy of m without its large byte fields, and a blob that holds those fields. Equal
// fields, such as the copies of a broadcast state, share their bytes. m is not modified.
func moveOut(m *Metadata) (*Metadata, []byte) {
	var blob []byte
	var outside []Outside
	byChecksum := map[uint32]Outside{}
	out := m.clone()
	out.byteFields(func(field string, b *[]byte) {
		if len(*b) <= maxInline {
			return
		}
		sum := checksum(*b)
		o := byChecksum[sum]
		if !bytes.Equal(*b, blob[o.Offset:][:o.Size]) {
			o = Outside{Offset: int64(len(blob)), Size: int64(len(*b)), CRC: sum}
			byChecksum[sum] = o
			blob = append(blob, *b...)
		}
		o.Field = field
		outside = append(outside, o)
		*b = nil
	})
	// The name includes the checksum, so that a second Store into the directory cannot replace the
	// blob of an existing snapshot.
	file := fmt.Sprintf("blob-a%d-%08x", m.Attempt, checksum(blob))
	for i := range outside {
		outside[i].File = file
	}
	out.Outside = outside
	return out, blob
}

// moveIn reverses moveOut, with at most limit reads at once.
func (m *Metadata) moveIn(ctx context.Context, limit int, read func(context.Context, Outside) ([]byte, error)) error {
	if len(m.Outside) == 0 {
		return nil
	}
	fields := map[string]*[]byte{}
	m.byteFields(func(field string, b *[]byte) { fields[field] = b })
	// Of the fields that share a range, only the first is read.
	rangeOf := func(o Outside) Outside { return Outside{File: o.File, Offset: o.Offset, Size: o.Size, CRC: o.CRC} }
	first, contents := map[Outside]string{}, map[Outside][]byte{}
	for _, o := range slices.Backward(m.Outside) {
		first[rangeOf(o)] = o.Field
	}
	var errs []error
	_ = concurrent.InOrder(ctx, concurrent.Window[Outside]{Items: limit}, m.Outside,
		func(ctx context.Context, o Outside) ([]byte, error) {
			if fields[o.Field] == nil || storage.CheckName(o.File) != nil || path.Base(o.File) != o.File {
				return nil, malformed("invalid entry in outside: field %q in file %q", o.Field, o.File)
			}
			if first[rangeOf(o)] != o.Field {
				return nil, nil
			}
			return read(ctx, o)
		},
		func(o Outside, content []byte, err error) error {
			errs = append(errs, err)
			switch {
			case err != nil:
			case first[rangeOf(o)] == o.Field:
				*fields[o.Field], contents[rangeOf(o)] = content, content
			default:
				*fields[o.Field] = bytes.Clone(contents[rangeOf(o)])
			}
			return nil //nolint:nilerr // errs collects the errors of all fields.
		})
	m.Outside = nil
	return errors.Join(errs...)
}

// byteFields calls fn with every field that may be moved out, and the JSON
// pointer to it.
func (m *Metadata) byteFields(fn func(field string, b *[]byte)) {
	each := func(prefix string, items [][]byte) {
		for i := range items {
			fn(prefix+strconv.Itoa(i), &items[i])
		}
	}
	for i := range m.Operators {
		op := &m.Operators[i]
		at := "/operators/" + strconv.Itoa(i)
		fn(at+"/enumerator", &op.Enumerator)
		for j := range op.Committables {
			fn(at+"/committables/"+strconv.Itoa(j)+"/data", &op.Committables[j].Data)
		}
		for j := range op.Subtasks {
			sub := at + "/subtasks/" + strconv.Itoa(j)
			each(sub+"/splits/", op.Subtasks[j].Splits)
			for k := range op.Subtasks[j].Lists {
				each(sub+"/lists/"+strconv.Itoa(k)+"/items/", op.Subtasks[j].Lists[k].Items)
			}
		}
	}
}

// clone copies m deeply enough that changes made through byteFields of the copy do not affect m.
func (m *Metadata) clone() *Metadata {
	c := *m
	c.Operators = slices.Clone(m.Operators)
	for i := range c.Operators {
		op := &c.Operators[i]
		op.Committables = slices.Clone(op.Committables)
		op.Subtasks = slices.Clone(op.Subtasks)
		for j := range op.Subtasks {
			sub := &op.Subtasks[j]
			sub.Splits = slices.Clone(sub.Splits)
			sub.Lists = slices.Clone(sub.Lists)
			for k := range sub.Lists {
				sub.Lists[k].Items = slices.Clone(sub.Lists[k].Items)
			}
		}
	}
	return &c
}
