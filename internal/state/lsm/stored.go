package lsm

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"path"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/atomicfs"

	"github.com/weirstream/weir/internal/base/concurrent"
	"github.com/weirstream/weir/internal/base/newer"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

// Stored describes a database in a native snapshot.
//
// Its fields and methods mention no database of Pebble, so that its users do not compile Pebble's generic code.
type Stored struct {
	Blobs storage.Blobs
	// Dir is the directory of the snapshot.
	Dir string
	// Files are the database's manifest and tables. Overlay is nil if it has no overlay.
	Files   []StoredFile
	Overlay *StoredFile
	// Groups are the key groups for which the database may have rows.
	Groups keygroup.Range
	features
}

// StoredFile is a file of a Stored.
type StoredFile struct {
	// Local is the file's name in the directory of the database.
	Local string
	snapshot.File
}

// NewStored locates the database of an operator's subtask in a snapshot. It reads no files. The
// error wraps snapshot.ErrNewer for an unknown format and snapshot.ErrMalformed for an invalid list
// of files.
func NewStored(blobs storage.Blobs, dir string, n *snapshot.Native, files map[string]snapshot.File, groups keygroup.Range) (*Stored, error) {
	has, ok := featuresOf(n.Format)
	if !ok {
		return nil, newer.Errorf("its state has the format %q, but this version reads up to %q", n.Format, formatName(newestFormat))
	}
	s := &Stored{Blobs: blobs, Dir: dir, Groups: groups, features: has}
	manifests := 0
	for _, f := range n.Files {
		file, ok := files[f.File]
		if ok && f.Local == overlayName && s.Overlay == nil {
			s.Overlay = &StoredFile{f.Local, file}
			continue
		}
		manifest := strings.HasPrefix(f.Local, manifestPrefix)
		if manifest {
			manifests++
		}
		isKnownKind := manifest || isTable(f.Local)
		// copyTo joins the name to a local directory, which a name with a path could leave.
		isBaseName := path.Base(f.Local) == f.Local
		if !ok || !isKnownKind || !isBaseName {
			return nil, fmt.Errorf("%w: database file %q, stored as %q, is not listed in the snapshot or has an invalid name", snapshot.ErrMalformed, f.Local, f.File)
		}
		s.Files = append(s.Files, StoredFile{f.Local, file})
	}
	if manifests != 1 {
		return nil, fmt.Errorf("%w: the database has %d manifests instead of 1", snapshot.ErrMalformed, manifests)
	}
	if (s.Overlay != nil) != has.overlaid {
		return nil, fmt.Errorf("%w: the database has the format %q; formats with an even number, and no others, must have a file %s",
			snapshot.ErrMalformed, n.Format, overlayName)
	}
	return s, nil
}

func isTable(local string) bool { return strings.HasSuffix(local, tableSuffix) }

// checkKnown verifies that the manifest of the opened database lists every stored table. Pebble
// reads a truncated manifest as a valid earlier version, so it would not notice the loss.
func checkKnown(s *Stored, db *pebble.DB) error {
	levels, err := db.SSTables()
	if err != nil {
		return err
	}
	known := map[string]bool{}
	for _, tables := range levels {
		for _, t := range tables {
			known[t.BackingSSTNum.String()+tableSuffix] = true
		}
	}
	for i := range s.Files {
		if f := &s.Files[i]; isTable(f.Local) && !known[f.Local] {
			return s.wrap(f, fmt.Errorf("%w: the database's manifest does not list this table", snapshot.ErrMalformed))
		}
	}
	return nil
}

func (s *Stored) name(f *StoredFile) string { return path.Join(s.Dir, f.Name) }

func (s *Stored) wrap(f *StoredFile, err error) error {
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = fmt.Errorf("%w: %w", snapshot.ErrTruncated, err)
	}
	return fmt.Errorf("snapshot file %s in %s: %w", s.name(f), s.Blobs, err)
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// read copies a file to w in chunks and verifies its checksum.
func (s *Stored) read(ctx context.Context, f *StoredFile, w io.Writer) error {
	return snapshot.ReadFile(ctx, s.Blobs, s.name(f), f.File, func(chunk []byte) error {
		_, err := w.Write(chunk)
		return err
	})
}

// copiedFiles is the number of files that copyTo reads at once. Each holds one chunk in memory.
const copiedFiles = 8

// copyTo puts all files of the database into a local directory. downloads may be nil.
func (s *Stored) copyTo(ctx context.Context, fs *checkedFS, dir string, downloads *Downloads) error {
	if err := fs.MkdirAll(dir, 0o777); err != nil {
		return err
	}
	err := concurrent.Each(ctx, copiedFiles, s.Files, func(ctx context.Context, f StoredFile) error {
		if downloads.link(f.File, fs, fs.PathJoin(dir, f.Local)) {
			return nil
		}
		return s.copyFile(ctx, fs, dir, &f)
	})
	if err != nil {
		return err
	}
	return s.makeMarkers(fs, dir)
}

// copyFile copies a file and verifies its checksum. With a hard link, a change to the local file would also change
// the snapshot.
func (s *Stored) copyFile(ctx context.Context, fs vfs.FS, dir string, f *StoredFile) error {
	out, err := fs.Create(fs.PathJoin(dir, f.Local), vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	return withRemedy(errors.Join(s.read(ctx, f, out), out.Close()))
}

// makeMarkers creates Pebble's marker files, whose names give the current manifest and the format
// version.
func (s *Stored) makeMarkers(fs vfs.FS, dir string) error {
	for _, f := range s.Files {
		if strings.HasPrefix(f.Local, manifestPrefix) {
			return errors.Join(writeMarker(fs, dir, "manifest", f.Local), writeMarker(fs, dir, "format-version", formatVersion.String()))
		}
	}
	return nil
}

func writeMarker(fs vfs.FS, dir, name, value string) error {
	m, _, err := atomicfs.LocateMarker(fs, dir, name)
	if err != nil {
		return err
	}
	return errors.Join(m.Move(value), m.Close())
}
