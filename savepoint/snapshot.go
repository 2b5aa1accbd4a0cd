package savepoint

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/file"
	"github.com/weirstream/weir/internal/storage/location"
	"github.com/weirstream/weir/storage"
)

// Errors from reading a snapshot wrap these values, and add the location and the details.
var (
	// ErrNotSnapshot means that the path or file is not part of a snapshot.
	ErrNotSnapshot = snapshot.ErrNotSnapshot
	// ErrDamaged means that a checksum does not match: bytes changed after they were written.
	// Verify lists all corruption.
	ErrDamaged = snapshot.ErrChecksum
	// ErrNewer means that a newer version of Weir wrote a format that this version cannot read, or a snapshot
	// that a Writer was asked to copy.
	ErrNewer = snapshot.ErrNewer
	// ErrUnknown means that the snapshot has no such operator or state.
	ErrUnknown = errors.New("not in the snapshot")
)

// Snapshot is a stored snapshot that is open for reading. It holds the operator state in memory, and
// reads keyed state on demand. It is not safe for concurrent use, and does not need to be closed.
type Snapshot struct {
	meta     *snapshot.Metadata
	blobs    storage.Blobs
	dir      string
	decoders map[string]codec.Decoder
	files    map[string]*snapshot.FileReader
}

// Option configures how a snapshot is read.
type Option func(*Snapshot)

// WithDecoder registers the decoder that Entries and Info use for a custom format. formatID is the
// codec.Format.ID of the custom codec. Without a decoder, such values are returned as Undecoded.
func WithDecoder(formatID string, d codec.Decoder) Option {
	return func(s *Snapshot) { s.decoders[formatID] = d }
}

// Open opens a snapshot in the local file system. path names its directory or its _metadata file.
// The error wraps ErrNotSnapshot if there is no snapshot at path.
//
// path may also be the directory of a job, or a checkpoint directory with one job. Open then chooses
// the snapshot that a restart would restore, or the last snapshot of a finished job; see Snapshot.Path.
// A running job deletes its old checkpoints, after which reading them fails.
func Open(ctx context.Context, path string, opts ...Option) (*Snapshot, error) {
	blobs, dir, err := locate(path)
	if err != nil {
		return nil, err
	}
	return OpenIn(ctx, blobs, dir, opts...)
}

// locate finds the directory of a snapshot.
func locate(path string) (storage.Blobs, string, error) {
	abs, err := filepath.Abs(strings.TrimPrefix(path, "file://"))
	if err != nil {
		return nil, "", err
	}
	if filepath.Base(abs) == snapshot.MetadataName {
		abs = filepath.Dir(abs)
	}
	if _, err := os.Stat(abs); errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil, "", fmt.Errorf("%w: %s does not exist", ErrNotSnapshot, abs)
	} else if err != nil {
		return nil, "", err
	}
	return file.New(filepath.Dir(abs)), filepath.Base(abs), nil
}

// OpenIn is like Open for a snapshot in any storage. dir is relative to the storage.
func OpenIn(ctx context.Context, blobs storage.Blobs, dir string, opts ...Option) (*Snapshot, error) {
	s, err := load(ctx, blobs, dir)
	if errors.Is(err, ErrNotSnapshot) && errors.Is(err, storage.ErrNotFound) {
		s, err = openNewest(ctx, blobs, dir, err)
	}
	if err != nil {
		return nil, err
	}
	for _, set := range opts {
		set(s)
	}
	return s, nil
}

func load(ctx context.Context, blobs storage.Blobs, dir string) (*Snapshot, error) {
	m, err := snapshot.Load(ctx, blobs, dir)
	if err != nil {
		return nil, err
	}
	if err := m.LoadLists(ctx, blobs, dir); err != nil {
		return nil, err
	}
	return &Snapshot{meta: m, blobs: blobs, dir: dir, decoders: map[string]codec.Decoder{}, files: map[string]*snapshot.FileReader{}}, nil
}

// Path returns the location of the snapshot's directory.
func (s *Snapshot) Path() string { return location.Join(s.blobs.String(), s.dir) }

// operator returns an operator of the snapshot.
func (s *Snapshot) operator(id string) (*snapshot.Operator, error) {
	i := slices.IndexFunc(s.meta.Operators, func(op snapshot.Operator) bool { return op.ID == id })
	if i < 0 {
		return nil, fmt.Errorf("%w: operator %q; there are %s", ErrUnknown, id, quoted(s.operatorIDs()))
	}
	return &s.meta.Operators[i], nil
}

func (s *Snapshot) operatorIDs() (ids []string) {
	for _, op := range s.meta.Operators {
		ids = append(ids, op.ID)
	}
	return ids
}

func quoted(names []string) string {
	if len(names) == 0 {
		return "none"
	}
	out := make([]string, len(names))
	for i, n := range names {
		out[i] = fmt.Sprintf("%q", n)
	}
	return strings.Join(out, ", ")
}

// file opens a data file and caches the reader.
func (s *Snapshot) file(ctx context.Context, name string) (*snapshot.FileReader, error) {
	if f := s.files[name]; f != nil {
		return f, nil
	}
	i := slices.IndexFunc(s.meta.Files, func(f snapshot.File) bool { return f.Name == name })
	if i < 0 {
		return nil, fmt.Errorf("snapshot %s: data file %s is not listed in %s", s.Path(), name, snapshot.MetadataName)
	}
	f, err := snapshot.OpenFile(ctx, s.blobs, path.Join(s.dir, name), s.meta.Files[i])
	if err == nil {
		s.files[name] = f
	}
	return f, err
}

// groupLocation locates one key group of an operator's state: in file or, if file is nil, in
// several files that are read together.
type groupLocation struct {
	group int
	file  *snapshot.FileReader
	files fileSet
}

// fileSet is the keyed state of a subtask in files that are read together.
type fileSet interface {
	group(ctx context.Context, g int) (*snapshot.RawGroup, error)
}

// scan returns a scanner over the operator's sections in the key group.
func (p groupLocation) scan(ctx context.Context, operator string) (*snapshot.Scanner, error) {
	if p.file != nil {
		return p.file.Scan(ctx, p.group, operator), nil
	}
	g, err := p.files.group(ctx, p.group)
	if err != nil {
		return nil, err
	}
	return g.Scan(), nil
}

// read is like scan, but loads all sections into memory.
func (p groupLocation) read(ctx context.Context, operator string) (*snapshot.GroupReader, error) {
	if p.file != nil {
		return p.file.ReadOperator(ctx, p.group, operator)
	}
	g, err := p.files.group(ctx, p.group)
	if err != nil {
		return nil, err
	}
	return g.Read(), nil
}

// locations returns the locations of an operator's key groups, in ascending order of key groups.
func (s *Snapshot) locations(ctx context.Context, op *snapshot.Operator) ([]groupLocation, error) {
	if err := checkReadable(op); err != nil {
		return nil, err
	}
	var all []groupLocation
	for i := range op.Subtasks {
		own, err := s.subtaskLocations(ctx, op, &op.Subtasks[i])
		if err != nil {
			return nil, err
		}
		all = append(all, own...)
	}
	slices.SortStableFunc(all, func(a, b groupLocation) int { return a.group - b.group })
	return all, nil
}

// subtaskLocations returns the locations of one subtask's key groups.
func (s *Snapshot) subtaskLocations(ctx context.Context, op *snapshot.Operator, sub *snapshot.Subtask) ([]groupLocation, error) {
	switch {
	case sub.Native != nil:
		return s.databaseLocations(op, sub)
	case len(sub.Deltas) > 0:
		return s.chainLocations(ctx, op, sub)
	case sub.File == "":
		return nil, nil
	}
	f, err := s.file(ctx, sub.File)
	if err != nil {
		return nil, err
	}
	var own []groupLocation
	for _, g := range f.Groups() {
		own = append(own, groupLocation{group: g, file: f})
	}
	return own, nil
}
