package discovery

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/weirstream/weir/internal/control/rest"
)

// Token returns the generated token of a job, and the path of its file in the first usable directory of dirs. It
// creates the file if necessary. The file outlives the process, so that an open dashboard keeps working after a restart.
func Token(dirs []string, job string) (token, path string, err error) {
	errs := []error{fmt.Errorf("no directory can hold the token of job %s", job)}
	for _, dir := range dirs {
		path = filepath.Join(dir, job+".token")
		if err = makePrivateDir(dir); err == nil {
			token, err = keepToken(path)
		}
		if err == nil {
			return token, path, nil
		}
		errs = append(errs, err)
	}
	return "", "", errors.Join(errs...)
}

// keepToken returns the token at path. It writes a new token if the file is missing, corrupt or not secret.
func keepToken(path string) (string, error) {
	token, err := readSecret(path)
	if err == nil {
		return token, nil
	}
	publish := os.Rename
	if errors.Is(err, fs.ErrNotExist) {
		// A link replaces nothing, so processes that start together agree on one token.
		publish = os.Link
	}
	draft, err := os.CreateTemp(filepath.Dir(path), "token-") // Only the owner can read it.
	if err != nil {
		return "", err
	}
	defer os.Remove(draft.Name())
	_, err = fmt.Fprintln(draft, rand.Text())
	if err := errors.Join(err, draft.Close()); err != nil {
		return "", err
	}
	if err := publish(draft.Name(), path); err != nil && !errors.Is(err, fs.ErrExist) {
		return "", err
	}
	return readSecret(path)
}

func readSecret(path string) (string, error) {
	info, err := os.Lstat(path)
	if err != nil {
		return "", err
	}
	if !isSecret(info) {
		return "", fmt.Errorf("other users can access %s", path)
	}
	return rest.ReadToken(path)
}
