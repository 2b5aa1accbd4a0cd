package file

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"time"
)

// Info describes a file in a [Storage].
type Info struct {
	// Path is the name by which the storage opens the file.
	Path string
	// Size is in bytes.
	Size int64
	// ModTime is the time of the last modification. The source compares Size and ModTime to detect
	// that a file has changed since its discovery.
	ModTime time.Time
}

// Storage lists and opens files. [Local] is the default, and [Remote] reads object storages and
// HDFS. Implement Storage to read from other systems.
//
// Its methods may be called from any goroutine and may block, but must return an error when ctx
// ends. An error about a missing file or directory must wrap [fs.ErrNotExist].
type Storage interface {
	// List calls fn for each file in dir, in ascending order of paths. If deep is true, it includes
	// subdirectories. If dir is a file, List calls fn for that file. An error from fn stops the
	// listing and is returned.
	List(ctx context.Context, dir string, deep bool, fn func(Info) error) error
	// Stat returns the current Info of a file.
	Stat(ctx context.Context, path string) (Info, error)
	// Open returns a reader that starts at offset and is valid until ctx ends. For formats that
	// need random access, the reader may also implement io.ReaderAt, and a method BlockSize() int
	// that returns the recommended number of bytes per read.
	Open(ctx context.Context, path string, offset int64) (io.ReadCloser, error)
}

// Local returns the local file system. Relative paths are relative to the process's working
// directory. Listings follow symbolic links to files but not to directories, and skip anything that
// is not a regular file.
func Local() Storage { return local{} }

// FS returns a Storage that reads from fsys, for example from files embedded in the program. To
// reach an offset in a file that cannot seek, it reads and discards the preceding bytes.
func FS(fsys fs.FS) Storage { return fsStorage{fsys} }

type local struct{}

func (local) List(ctx context.Context, dir string, deep bool, fn func(Info) error) error {
	st, err := os.Stat(dir)
	if err != nil {
		return err
	}
	if !st.IsDir() {
		return fn(info(dir, st))
	}
	return walk(ctx, directory(dir), deep, func(rel string, st fs.FileInfo) error {
		return fn(info(filepath.Join(dir, filepath.FromSlash(rel)), st))
	})
}

func (local) Stat(_ context.Context, path string) (Info, error) {
	st, err := os.Stat(path)
	if err != nil {
		return Info{}, err
	}
	return info(path, st), nil
}

func (local) Open(_ context.Context, path string, offset int64) (io.ReadCloser, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	return seekTo(f, offset)
}

// directory is os.DirFS without its refusal of names that are not UTF-8.
type directory string

func (d directory) path(name string) string { return string(d) + "/" + name }

func (d directory) Open(name string) (fs.File, error)          { return os.Open(d.path(name)) }
func (d directory) Stat(name string) (fs.FileInfo, error)      { return os.Stat(d.path(name)) }
func (d directory) ReadDir(name string) ([]fs.DirEntry, error) { return os.ReadDir(d.path(name)) }

type fsStorage struct{ fs.FS }

func (m fsStorage) List(ctx context.Context, dir string, deep bool, fn func(Info) error) error {
	st, err := fs.Stat(m.FS, dir)
	if err != nil {
		return err
	}
	if !st.IsDir() {
		return fn(info(dir, st))
	}
	sub, err := fs.Sub(m.FS, dir)
	if err != nil {
		return err
	}
	return walk(ctx, sub, deep, func(rel string, st fs.FileInfo) error {
		return fn(info(path.Join(dir, rel), st))
	})
}

func (m fsStorage) Stat(_ context.Context, path string) (Info, error) {
	st, err := fs.Stat(m.FS, path)
	if err != nil {
		return Info{}, err
	}
	return info(path, st), nil
}

func (m fsStorage) Open(_ context.Context, path string, offset int64) (io.ReadCloser, error) {
	f, err := m.FS.Open(path)
	if err != nil {
		return nil, err
	}
	return seekTo(f, offset)
}

func info(path string, st fs.FileInfo) Info {
	return Info{Path: path, Size: st.Size(), ModTime: st.ModTime()}
}

// walk visits the regular files of fsys. It ignores files and directories that are removed during
// the walk.
func walk(ctx context.Context, fsys fs.FS, deep bool, fn func(rel string, st fs.FileInfo) error) error {
	return fs.WalkDir(fsys, ".", func(rel string, d fs.DirEntry, err error) error {
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil && rel != "." && errors.Is(err, fs.ErrNotExist):
			return nil
		case err != nil:
			return err
		case d.IsDir():
			if rel != "." && !deep {
				return fs.SkipDir
			}
			return nil
		}
		st, err := fs.Stat(fsys, rel)
		if err != nil && !fs.ValidPath(rel) {
			st, err = d.Info() // An fs.FS cannot open it, which matters only if it is to be read.
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil || !st.Mode().IsRegular() {
			return err
		}
		return fn(rel, st)
	})
}

// seekTo moves f to an offset. It closes f on failure.
func seekTo(f fs.File, offset int64) (io.ReadCloser, error) {
	var err error
	if s, ok := f.(io.Seeker); ok {
		_, err = s.Seek(offset, io.SeekStart)
	} else if offset > 0 {
		_, err = io.CopyN(io.Discard, f, offset)
	}
	if err != nil {
		_ = f.Close()
		return nil, fmt.Errorf("seek to offset %d: %w", offset, err)
	}
	return f, nil
}
