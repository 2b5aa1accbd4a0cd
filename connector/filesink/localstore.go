package filesink

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"syscall"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/writeback"
)

// localStore is a directory of a file system. The staged data of a file is one file.
type localStore struct {
	root string
	// link is os.Link. Tests replace it to imitate a file system without hard links.
	link func(from, to string) error
	// durable is a staging directory that is known to be synced into its parents.
	durable string
}

func newLocalStore(root string) *localStore { return &localStore{root: root, link: os.Link} }

func (s *localStore) String() string { return s.root }
func (s *localStore) Close() error   { return nil }

func (s *localStore) path(name string) string { return filepath.Join(s.root, filepath.FromSlash(name)) }

func (s *localStore) create(_ context.Context, f *fileState) (stagedData, error) {
	name := s.path(f.stagedName(dataSuffix))
	dir := filepath.Dir(name)
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return nil, s.explain(err)
	}
	if s.durable != dir {
		if err := s.syncToRoot(dir); err != nil {
			return nil, s.explain(err)
		}
		// The destination and its parents may be new too. Parents that cannot be synced, for example
		// because they are unreadable, were not created by the sink.
		for parent := s.root; parent != filepath.Dir(parent); {
			parent = filepath.Dir(parent)
			_ = syncDir(parent)
		}
		s.durable = dir
	}
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
	if err != nil {
		return nil, s.explain(err)
	}
	return &localData{store: s, file: file}, nil
}

func (s *localStore) checkStaged(ctx context.Context, f *fileState, _ bool) error {
	size, err := s.size(ctx, f.stagedName(dataSuffix))
	if err == nil && size < f.Length {
		return errTruncated
	}
	return err
}

func (s *localStore) place(ctx context.Context, f *fileState) (int64, []string, error) {
	final := s.path(f.finalName())
	size, err := s.size(ctx, f.finalName())
	if errors.Is(err, errMissing) {
		size, err = f.Length, s.placeNew(ctx, f, final)
		if errors.Is(err, fs.ErrExist) {
			size, err = s.size(ctx, f.finalName())
		}
	}
	if err != nil {
		return 0, nil, err
	}
	// An existing name needs the sync too, because its creator may have crashed before the sync.
	return size, nil, s.explain(s.syncToRoot(filepath.Dir(final)))
}

func (s *localStore) placeNew(ctx context.Context, f *fileState, final string) error {
	size, err := s.size(ctx, f.stagedName(dataSuffix))
	if err != nil {
		return err
	}
	if size < f.Length {
		return errTruncated
	}
	if err := os.MkdirAll(filepath.Dir(final), 0o777); err != nil {
		return s.explain(err)
	}
	staged := s.path(f.stagedName(dataSuffix))
	if !f.Open && size == f.Length {
		return s.explain(s.linkNew(staged, final))
	}
	// A paused writer may still append to the staged file, so the final file must be a copy.
	source, err := os.Open(staged)
	if err != nil {
		return s.explain(err)
	}
	defer source.Close()
	return s.explain(s.writeNew(staged, final, source, f.Length))
}

// writeNew creates the file final with n bytes from a reader, atomically and without overwriting.
// The name of its temporary file begins with tempPrefix.
func (s *localStore) writeNew(tempPrefix, final string, content io.Reader, n int64) error {
	temp, err := os.OpenFile(fmt.Sprintf("%s.%016x%s", tempPrefix, rand.Uint64(), tempSuffix), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
	if err != nil {
		return err
	}
	defer os.Remove(temp.Name())
	if _, err = io.CopyN(temp, content, n); err == nil {
		err = temp.Sync()
	}
	if err := errors.Join(err, temp.Close()); err != nil {
		return err
	}
	return s.linkNew(temp.Name(), final)
}

// linkNew gives a file a further name, or returns fs.ErrExist. On a file system without hard links
// it renames the file. Only a process that publishes the same bytes can then take the name between
// the check and the rename.
func (s *localStore) linkNew(from, to string) error {
	err := s.link(from, to)
	if !errors.Is(err, errors.ErrUnsupported) && !errors.Is(err, fs.ErrPermission) {
		return err
	}
	if _, err := os.Lstat(to); err == nil {
		return fs.ErrExist
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.Rename(from, to)
}

func (s *localStore) removeStaged(ctx context.Context, f *fileState, _ []string) error {
	return s.remove(ctx, f.stagedName(dataSuffix))
}

func (s *localStore) size(_ context.Context, name string) (int64, error) {
	info, err := os.Stat(s.path(name))
	if err != nil {
		return 0, s.explain(err)
	}
	return info.Size(), nil
}

func (s *localStore) put(_ context.Context, name string, data []byte) error {
	final := s.path(name)
	_, err := os.Stat(final) // A repeated commit must not need space, because the disk may be full.
	if err != nil {
		err = s.writeNew(final, final, bytes.NewReader(data), int64(len(data)))
	}
	if err == nil || errors.Is(err, fs.ErrExist) {
		err = syncDir(filepath.Dir(final))
	}
	return s.explain(err)
}

func (s *localStore) putBeside(_ context.Context, f *fileState, name string, data []byte) error {
	tempPrefix := s.path(f.stagedName(""))
	if err := os.MkdirAll(filepath.Dir(tempPrefix), 0o777); err != nil {
		return s.explain(err)
	}
	return s.ensure(name, func(final string) error {
		return s.writeNew(tempPrefix, final, bytes.NewReader(data), int64(len(data)))
	})
}

func (s *localStore) touch(_ context.Context, name string) error {
	return s.ensure(name, func(final string) error {
		file, err := os.OpenFile(final, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
		if err != nil {
			return err
		}
		return errors.Join(file.Sync(), file.Close())
	})
}

// ensure makes a file and its directories durable. create receives the file's path, and may return fs.ErrExist.
func (s *localStore) ensure(name string, create func(final string) error) error {
	final := s.path(name)
	err := os.MkdirAll(filepath.Dir(final), 0o777)
	if err == nil {
		err = create(final)
	}
	if err == nil || errors.Is(err, fs.ErrExist) {
		err = s.syncToRoot(filepath.Dir(final))
	}
	return s.explain(err)
}

func (s *localStore) get(_ context.Context, name string) ([]byte, error) {
	data, err := os.ReadFile(s.path(name))
	return data, s.explain(err)
}

func (s *localStore) list(_ context.Context, dir string) (names []string, _ error) {
	entries, err := os.ReadDir(s.path(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, s.explain(err)
}

func (s *localStore) remove(_ context.Context, name string) error {
	if err := os.Remove(s.path(name)); !errors.Is(err, fs.ErrNotExist) {
		return s.explain(err)
	}
	return nil
}

// syncToRoot makes the entries of dir and of its parents up to the destination durable.
func (s *localStore) syncToRoot(dir string) error {
	for {
		if err := syncDir(dir); err != nil || len(dir) <= len(s.root) {
			return err
		}
		dir = filepath.Dir(dir)
	}
}

// syncDir makes the entries of a directory durable. Windows and some file systems cannot do so.
func syncDir(dir string) error {
	if runtime.GOOS == "windows" {
		return nil
	}
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()
	if err := d.Sync(); !errors.Is(err, errors.ErrUnsupported) && !errors.Is(err, syscall.EINVAL) {
		return err
	}
	return nil
}

// explain adds the remedy to an error of the file system, and marks missing files with errMissing.
func (s *localStore) explain(err error) error {
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%w: %w", errMissing, err)
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return fmt.Errorf("%w: the file system of %s is full, or the quota is used up; free some space, but keep the folder _weir; the job then resumes from its last checkpoint", err, s.root)
	case errors.Is(err, syscall.EMFILE):
		return fmt.Errorf("%w: raise the process's limit of open files, or lower filesink.MaxOpenFiles", err)
	case errors.Is(err, syscall.EROFS), errors.Is(err, fs.ErrPermission):
		return connector.Fatal(fmt.Errorf("%w: the job may not write to %s; give it write access, or use another directory", err, s.root))
	case errors.Is(err, syscall.ENOTDIR):
		return connector.Fatal(fmt.Errorf("%w: there is a file where the sink needs a directory; move the file away", err))
	case errors.Is(err, syscall.EXDEV):
		return connector.Fatal(fmt.Errorf("%w: all folders below %s must be on one file system; remove the mount or the symbolic link", err, s.root))
	}
	return err
}

// writebackBytes is the amount of data after which a localData starts the transfer to the disk, so
// that little remains for the sync at the barrier.
const writebackBytes = 4 << 20

// localData is a staged file that is open for writing.
type localData struct {
	store *localStore
	file  *os.File
	// The transfer to the disk has been started for the first started bytes of size.
	started, size int64
	// linked is true once the file's name is durable.
	linked bool
}

func (d *localData) Write(p []byte) (int, error) {
	n, err := d.file.Write(p)
	d.size += int64(n)
	if d.size-d.started >= writebackBytes {
		writeback.Start(d.file, d.started, d.size-d.started)
		d.started = d.size
	}
	return n, d.store.explain(err)
}

func (d *localData) sync(context.Context) error {
	err := d.file.Sync()
	if err == nil && !d.linked {
		err = syncDir(filepath.Dir(d.file.Name()))
		d.linked = err == nil
	}
	return d.store.explain(err)
}

func (d *localData) close() error { return d.store.explain(d.file.Close()) }
