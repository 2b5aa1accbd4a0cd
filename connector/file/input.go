package file

import (
	"context"
	"errors"
	"io/fs"
)

// inputCodec is the codec of the enumerator. It implements ability.Input.
type inputCodec struct {
	enumerationCodec
	config *sourceConfig
}

func (c inputCodec) DescribeInput() string {
	return "the paths " + c.config.resolvePaths(newFirstListing(c.config, nil).paths)
}

// InputChange lists the files. If none is left, there is no input that the job would ignore.
func (c inputCodec) InputChange(ctx context.Context, stored []byte) (string, error) {
	e, err := c.Decode(stored)
	if err != nil || c.config.err != nil {
		return "", errors.Join(err, c.config.err)
	}
	var seen seenFiles
	if err := seen.restore(&e); err != nil {
		return "", err
	}
	first := seen.first
	if change := first.otherPaths(c.config); change != "" || first.paths == "" {
		return change, nil
	}
	config, err := c.config.spelledAs(first)
	if err != nil {
		return "", err
	}
	files, err := config.listDetached(ctx)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "", nil
	case err != nil || len(files) == 0:
		return "", err
	}
	return first.otherFiles(config, files), nil
}

func (inputCodec) StartsAtTime() bool { return false }
