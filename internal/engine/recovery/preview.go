package recovery

import (
	"context"
	"log/slog"

	"github.com/weirstream/weir/internal/state/snapshot"
)

// Preview returns the metadata of the snapshot that Start would choose now. It writes nothing and reads no keyed
// state. It returns nil if there is no such snapshot, and also after an error: an attempt that still runs may delete
// snapshots meanwhile, so only the choice after the claim can report an error.
func Preview(ctx context.Context, o StartOptions) *snapshot.Metadata {
	o.Logger = slog.New(slog.DiscardHandler)
	o.ReadThrough = nil
	s, err := newStarter(o)
	if err != nil {
		return nil
	}
	s.verify = unverified
	if err := s.ledger.load(ctx); err != nil {
		return nil
	}
	if err := s.scan(ctx); err != nil {
		return nil
	}
	from, err := s.choose(ctx)
	if err != nil || from.found == nil {
		return nil
	}
	return from.meta
}
