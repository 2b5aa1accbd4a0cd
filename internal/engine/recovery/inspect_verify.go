package recovery

import "context"

// unverified is a verify function that accepts all data files without reading them.
func unverified(context.Context, origin) error { return nil }

// verifyAll verifies the snapshots in the job's directory and returns a verify function that
// answers from the results. It runs before the scan, because it can take so long that a running job
// deletes and completes snapshots in the meantime. External snapshots, which no job deletes, are
// verified on demand.
func verifyAll(ctx context.Context, s *starter) (func(context.Context, origin) error, error) {
	if err := s.scan(ctx); err != nil {
		return nil, err
	}
	failures := map[Ref]error{}
	for i := range s.view.found {
		f := &s.view.found[i]
		if f.meta == nil {
			continue
		}
		err := verify(ctx, origin{found: f, blobs: s.Blobs, dir: f.ref.Path})
		if err != nil && !corrupt(err) {
			return nil, err
		}
		failures[f.ref] = err
	}
	return func(ctx context.Context, o origin) error {
		if o.ref.External {
			return verify(ctx, o)
		}
		return failures[o.ref]
	}, nil
}
