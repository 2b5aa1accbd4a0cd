// Package ondisk is the only importer of package lsm, so that the build tag weir_nolsm can leave out that package
// and Pebble. The files linked.go and omitted.go declare the same names for the two builds. No other package has a
// file that depends on the tag: callers use Check, or handle ErrOmitted.
package ondisk

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/state/download"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/ordered"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// ErrOmitted is wrapped by each error that the build tag weir_nolsm causes.
var ErrOmitted = errors.New("this program was built with the tag weir_nolsm, which leaves out the lsm backend")

// Check returns nil if the program has the lsm backend. Otherwise its error offers two remedies: a build without the
// tag, and the alternative, such as "use heap".
func Check(alternative string) error {
	if Linked {
		return nil
	}
	return fmt.Errorf("%w: build it without the tag, or %s", ErrOmitted, alternative)
}

// CheckFiles is Check for keyed state that a snapshot holds as files of the lsm backend.
func CheckFiles() error {
	if err := Check("use a canonical savepoint of the job (weir savepoint)"); err != nil {
		return fmt.Errorf("its keyed state is stored in lsm files, but %w", err)
	}
	return nil
}

// Options are those of lsm.Open.
type Options struct {
	Dir           string
	Memory        int64
	Stores        int
	Incremental   bool
	PurgeInterval time.Duration
	Logger        *slog.Logger
	// Downloads is nil or a result of NewDownloads.
	Downloads download.Tables
}

// Disk is the local disk of the lsm backend. It is an interface also because every package that can reach Pebble's
// types through the fields of a struct would compile Pebble's generic trees again.
type Disk interface {
	// AddTier opens a tier and completes the options of the store above it. The tier is empty unless it sets o.Filled.
	AddTier(ctx context.Context, name string, stored []*Stored, o *heap.Options) error

	// The other methods are those of lsm.Disk.

	Ordered(name string, small ordered.Store) ordered.Store
	Stream(ctx context.Context, fn func() error) error
	Dir() string
	Close() error
}

// View has the methods of lsm.View, which reads a database directly from checkpoint storage.
type View interface {
	Load(groups keygroup.Range, op *snapshot.Operator, layout []snapshot.State, to snapshot.Loader) error
	Sections(groups keygroup.Range, key codec.Format, layout []snapshot.State,
		fn func(group int, st snapshot.State, count int, data []byte) error) error
	Close() error
}
