package command

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/location"
	"github.com/weirstream/weir/savepoint"
)

// installCommand installs the build of weir that includes all storages.
const installCommand = "go install ./cmd/weir/storages/weir"

// storageOpener opens local directories, and URLs of the storages that were passed to Main.
type storageOpener struct {
	*location.Opener
	stderr io.Writer
}

// Open implements recovery.Opener.
func (p storageOpener) Open(ctx context.Context, where string) (storage.Blobs, error) {
	if err := p.checkScheme(where); err != nil {
		return nil, err
	}
	blobs, err := p.Opener.Open(ctx, where)
	if err != nil || !location.IsURL(where) {
		return blobs, err
	}
	return slowRequestWarner{blobs, p.stderr}, nil
}

// checkScheme returns an error with a remedy if no storage handles the URL.
func (p storageOpener) checkScheme(where string) error {
	if p.Serves(where) {
		return nil
	}
	scheme, _, _ := strings.Cut(where, "://")
	if location.Known(scheme) {
		return fmt.Errorf("this build of weir reads only local directories, not %s://; to replace it with the build that also reads s3://, gs://, azblob:// and hdfs://, run this in a clone of Weir: %s", scheme, installCommand)
	}
	return fmt.Errorf("weir has no storage for %s://; read the snapshots with savepoint.OpenIn in a program that includes this storage, or check them with a job that includes it (check -s URL)", scheme)
}

// snapshotDir returns the normalized directory of a snapshot, as messages show it. path is the
// directory or its _metadata file.
func (p storageOpener) snapshotDir(path string) (string, error) {
	if err := p.checkScheme(path); err != nil {
		return "", err
	}
	normalized, err := p.Check(path)
	return directoryOf(normalized), err
}

// directoryOf removes a trailing _metadata and the parameters of a URL. Once the opener has seen
// the parameters, they apply to the whole bucket.
func directoryOf(normalized string) string {
	return strings.TrimSuffix(location.Join(normalized), "/"+snapshot.MetadataName)
}

// open opens the snapshot at a directory or URL. Unlike savepoint.OpenIn, it refuses the directory of a job.
func (p *Program) open(ctx context.Context, path string) (*savepoint.Snapshot, error) {
	blobs, dir, err := recovery.OpenPath(ctx, p.opener)(path)
	if err == nil {
		_, err = snapshot.Load(ctx, blobs, dir)
	}
	if err != nil {
		return nil, err
	}
	return savepoint.OpenIn(ctx, blobs, dir, decoders()...)
}
