package command

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/weirstream/weir/internal/checkpoint"
	"github.com/weirstream/weir/internal/snapshot"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/location"
	"github.com/weirstream/weir/savepoint"
)

// install gets the weir that has all storages of the project.
const install = "go install github.com/weirstream/weir/cmd/weir/storages/weir@main"

// places opens directories, and URLs of the storages that were passed in.
type places struct {
	*location.Opener
	stderr io.Writer
}

// Open implements checkpoint.Opener.
func (p places) Open(ctx context.Context, where string) (storage.Blobs, error) {
	if err := p.served(where); err != nil {
		return nil, err
	}
	blobs, err := p.Opener.Open(ctx, where)
	if err != nil || !location.IsURL(where) {
		return blobs, err
	}
	return patient{blobs, p.stderr}, nil
}

// served says what to do about a URL for which there is no storage.
func (p places) served(where string) error {
	if p.Serves(where) {
		return nil
	}
	scheme, _, _ := strings.Cut(where, "://")
	if location.Known(scheme) {
		return fmt.Errorf("this weir reads directories only, and not %s://; the one that reads s3://, gs://, azblob:// and hdfs:// as well takes its place after: %s", scheme, install)
	}
	return fmt.Errorf("weir has no storage for %s://; a program that has it reads snapshots there with savepoint.OpenIn, and a job that has it checks them (check -s URL)", scheme)
}

// snapshotDir is the directory of a snapshot, given by that or its _metadata, as
// messages name it.
func (p places) snapshotDir(path string) (string, error) {
	if err := p.served(path); err != nil {
		return "", err
	}
	settled, err := p.Check(path)
	return directoryOf(settled), err
}

// directoryOf leaves out _metadata at the end and the parameters of a URL, which
// hold for the whole bucket once they were seen.
func directoryOf(settled string) string {
	return strings.TrimSuffix(location.Join(settled), "/"+snapshot.MetadataName)
}

// open opens the snapshot at a directory or URL.
func (p *Program) open(ctx context.Context, path string) (*savepoint.Snapshot, error) {
	blobs, dir, err := checkpoint.OpenPath(ctx, p.places)(path)
	if err != nil {
		return nil, err
	}
	return savepoint.OpenIn(ctx, blobs, dir, decoders()...)
}
