package discovery

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/storage/file"
)

// Entry describes a running job.
type Entry struct {
	Job string `json:"job"`
	// ID is the job id, 32 hexadecimal digits.
	ID string `json:"id"`
	// URL is the address of the job's REST API.
	URL string `json:"url"`
	// Certificate is the absolute path of the server's certificate if it uses TLS. A client on this
	// machine trusts that certificate, which rarely names the host of URL.
	Certificate string    `json:"certificate,omitempty"`
	PID         int       `json:"pid"`
	Started     time.Time `json:"started"`
	// Token is the job's token if the job has generated it. A configured token is never copied here.
	Token string `json:"token,omitempty"`
}

// Client returns a client for the job's REST API. The entry's token takes precedence over that of c. Client does not
// connect.
func (e Entry) Client(c rest.Credentials) (*rest.Client, error) {
	c.ServerCertificate = e.Certificate
	if e.Token != "" {
		c.Token = func() (string, error) { return e.Token, nil }
	}
	return rest.NewJobClient(e.URL, c)
}

// entryName is the name of an entry's file. Each entry has its own directory.
const entryName = "job.json"

// Dirs returns the directories that hold entries. List searches all of them, and Announce writes to
// the first usable directory. runtimeDir is $XDG_RUNTIME_DIR, or "" if that is not set.
func Dirs(runtimeDir string) []string {
	var dirs []string
	if filepath.IsAbs(runtimeDir) {
		dirs = append(dirs, filepath.Join(runtimeDir, "weir"))
	}
	// Services and cron jobs often have no runtime directory.
	return append(dirs, filepath.Join(os.TempDir(), fmt.Sprintf("weir-%d", os.Getuid())))
}

// tries limits how often Announce retries under a new name. Retries are needed because another
// process may remove a half-created entry as if its process had died.
const tries = 3

// Announce registers a running job in the first usable directory of dirs. Call withdraw to remove
// the entry. If the process exits without that call, the next Announce or List removes the entry.
func Announce(dirs []string, e Entry) (withdraw func() error, err error) {
	if err := e.check(); err != nil {
		return nil, err
	}
	var errs []error
	for _, dir := range dirs {
		if err := makePrivateDir(dir); err != nil {
			errs = append(errs, err)
			continue
		}
		_ = removeDead(dir) // a stale entry that cannot be removed must not stop this job
		for try := range tries {
			name := fmt.Sprintf("%s-%d", e.ID, try)
			if withdraw, err = announce(dir, name, e); err == nil {
				return withdraw, nil
			}
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}

func announce(dir, name string, e Entry) (withdraw func() error, err error) {
	unlock, err := file.New(dir).LockDir(name)
	if errors.Is(err, errors.ErrUnsupported) {
		unlock, err = func() error { return nil }, nil
	}
	if err != nil {
		return nil, err
	}
	at := filepath.Join(dir, name)
	withdraw = func() error { return errors.Join(unlock(), os.RemoveAll(at)) }
	data, err := json.Marshal(e)
	if err == nil {
		err = os.WriteFile(filepath.Join(at, "new"), data, 0o600)
	}
	if err == nil {
		err = os.Rename(filepath.Join(at, "new"), filepath.Join(at, entryName))
	}
	if err != nil {
		return nil, errors.Join(err, withdraw())
	}
	return withdraw, nil
}

// makePrivateDir creates a directory that only this user can access. It rejects an existing
// directory that other users can write to, because their entries could redirect commands.
func makePrivateDir(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return checkOwner(dir)
}

func checkOwner(dir string) error {
	info, err := os.Lstat(dir)
	switch {
	case err != nil:
		return err
	case !info.IsDir():
		return fmt.Errorf("%s is not a directory", dir)
	case !isPrivate(info):
		return fmt.Errorf("%s belongs to another user, or others may write to it: remove it, or set XDG_RUNTIME_DIR", dir)
	}
	return nil
}

// List returns the entries of live processes, sorted by job name and then by start time, and
// removes stale entries. It skips directories that do not exist. If a directory cannot be read,
// List returns the entries of the other directories together with the error.
func List(dirs []string) ([]Entry, error) {
	var all []Entry
	var errs []error
	for _, dir := range dirs {
		err := checkOwner(dir)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err == nil {
			err = removeDead(dir)
		}
		if err != nil {
			errs = append(errs, err)
			continue
		}
		found, err := read(dir)
		all, errs = append(all, found...), append(errs, err)
	}
	slices.SortFunc(all, func(a, b Entry) int {
		if a.Job != b.Job {
			return strings.Compare(a.Job, b.Job)
		}
		return a.Started.Compare(b.Started)
	})
	return all, errors.Join(errs...)
}

// At returns the entry of the job with a generated token that listens at address. For any other address, it returns
// an entry with only that URL.
func At(dirs []string, address string) Entry {
	other := Entry{URL: address}
	client, err := rest.NewClient(address)
	if err != nil {
		return other // Entry.Client reports the error.
	}
	// The entry keeps its own URL, because localhost may also resolve to ::1, where another user can listen.
	wanted := strings.Replace(client.Address(), "://localhost:", "://127.0.0.1:", 1)
	entries, _ := List(dirs) // An address must work without these directories.
	for _, e := range entries {
		if e.Token != "" && e.URL == wanted {
			return e
		}
	}
	return other
}

// removeDead removes the entries that no process has locked.
func removeDead(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	blobs := file.New(dir)
	var errs []error
	for _, e := range entries {
		if !e.IsDir() {
			continue
		}
		unlock, err := blobs.LockDir(e.Name())
		switch {
		case errors.As(err, new(*file.LockedError)), errors.Is(err, errors.ErrUnsupported), errors.Is(err, fs.ErrNotExist):
			continue
		case err != nil:
			errs = append(errs, err)
			continue
		}
		errs = append(errs, os.RemoveAll(filepath.Join(dir, e.Name())), unlock())
	}
	return errors.Join(errs...)
}

// read returns the entries in dir. It skips incomplete and invalid entries.
func read(dir string) ([]Entry, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var found []Entry
	for _, entry := range entries {
		data, err := os.ReadFile(filepath.Join(dir, entry.Name(), entryName))
		if err != nil {
			continue
		}
		if e, err := decode(data); err == nil {
			found = append(found, e)
		}
	}
	return found, nil
}

func decode(data []byte) (e Entry, err error) {
	if err := json.Unmarshal(data, &e); err != nil {
		return Entry{}, err
	}
	return e, e.check()
}

func (e Entry) check() error {
	u, err := url.Parse(e.URL)
	switch {
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "":
		return fmt.Errorf("entry of job %q: invalid server URL %q: must be http://HOST:PORT or https://HOST:PORT", e.Job, e.URL)
	case e.Job == "" || len(e.ID) != 32 || strings.Trim(e.ID, "0123456789abcdef") != "":
		return fmt.Errorf("entry of job %q: invalid job name or id %q: the name must not be empty, and the id must be 32 hexadecimal digits", e.Job, e.ID)
	}
	return nil
}
