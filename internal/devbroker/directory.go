package devbroker

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/weirstream/weir/internal/base/newer"
	"github.com/weirstream/weir/internal/storage/file"
)

// ownerFile marks a directory as a broker's. It is written before any other file.
const ownerFile = "weir-dev.txt"

const ownerText = "This directory holds the data of \"weir dev\". To start from scratch, stop the broker and delete the directory.\n"

// lockDir creates and locks a data directory. It refuses a directory with other content, because
// kfake would overwrite and delete files in it. On a system without file locks, nothing is locked.
func lockDir(dir string) (unlock func() error, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("opening the data directory: %w; choose another directory", err)
	}
	if len(entries) == 0 {
		if err := claim(dir); err != nil {
			return nil, fmt.Errorf("creating the data directory: %w; choose another directory", err)
		}
	} else if !slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == ownerFile }) {
		return nil, fmt.Errorf("%s has files that do not belong to a broker; choose a new or empty directory", dir)
	}
	unlock, err = file.New(dir).LockDir("")
	if errors.Is(err, errors.ErrUnsupported) {
		return func() error { return nil }, nil
	}
	return unlock, err
}

func claim(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, ownerFile), []byte(ownerText), 0o600); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, ".gitignore"), []byte("*\n"), 0o600)
}

func unreadable(dir string, err error) error {
	return fmt.Errorf("cannot load the broker's data in %s: %w", dir, newer.OrAdvise(err, "to start from scratch, delete that directory"))
}

// readFile returns the content of a file, or nil if the file does not exist.
func readFile(path string) ([]byte, error) {
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return data, err
}

// readJSON decodes a file into v. It leaves v unchanged if the file does not exist.
func readJSON(path string, v any) error {
	data, err := readFile(path)
	if err != nil || data == nil {
		return err
	}
	if err := json.Unmarshal(data, v); err != nil {
		return fmt.Errorf("%s is corrupt: %w", path, err)
	}
	return nil
}

func writeJSON(path string, v any) error {
	data, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return replaceFile(path, data)
}

// replaceFile writes a file so that a killed process leaves either the old or the new content.
func replaceFile(path string, data []byte) error {
	if err := os.WriteFile(path+".tmp", data, 0o600); err != nil {
		return err
	}
	return os.Rename(path+".tmp", path)
}
