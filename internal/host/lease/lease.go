package lease

import (
	"context"
	"fmt"
	"log/slog"
	"path"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/storage"
)

// The timing is part of the protocol: a holder and its standbys must agree on it. A holder can miss
// two renewals in a row: 3*renewEvery < expiry.
const (
	// renewEvery is the time between the beginnings of two renewals, and the pause between two checks.
	renewEvery = 2 * time.Second
	// pollEvery is the pause between two rounds of a standby.
	pollEvery = time.Second
	// requestLimit is the deadline of a request of Await or Hold, other than a renewal. A request may
	// fetch credentials or list a long ledger.
	requestLimit = 30 * time.Second
	// releaseLimit is the deadline of the release, which delays the end of the job.
	releaseLimit = maxGap + time.Second
	// expiry is how long a standby must see no renewal before it takes the lease.
	expiry = 7 * time.Second
)

// Config names a job and the process that wants to run it. All fields are required.
type Config struct {
	// Blobs is the checkpoint storage, and Job the job's directory in it.
	Blobs storage.Blobs
	Job   string
	// Process, Host and PID are the values of the process's claims in the ledger.
	Process, Host string
	PID           int
	Logger        *slog.Logger
}

// Lease is one process's access to the lease of a job. It is not safe for concurrent use, except that
// the callback of Hold may call Superseded.
type Lease struct {
	files
	job string
	log *slog.Logger
	// self is the record that this process writes.
	self record
	// term is the term that this process holds, or 0.
	term int64
	// older holds the files of lower terms, which Hold deletes.
	older []string
	// claims is the ledger as Superseded reads it, and claimBefore is the newest attempt that Await had
	// seen when it took the lease, or 0.
	claims      *ledgerTail
	claimBefore int64
	// watched is true once Hold has seen that a standby asks for renewals.
	watched atomic.Bool
}

// New returns a lease that is not held. It does not access the storage.
func New(c Config) *Lease {
	return &Lease{
		claims: newLedgerTail(limited{Blobs: c.Blobs, limit: requestLimit}, c.Job),
		files:  files{c.Blobs, path.Join(c.Job, dirName)}, job: c.Job, log: c.Logger,
		self: record{Version: version, Process: c.Process, Host: c.Host, PID: c.PID},
	}
}

// Seize takes the lease at once, even if another process holds it or its files are unreadable. It
// returns the first error of the storage, and may then be called again.
func (l *Lease) Seize(ctx context.Context) error {
	for l.term == 0 {
		if err := l.seizeNext(ctx); err != nil {
			return fmt.Errorf("take the lease %s in %s: %w", l.dir, l.blobs, err)
		}
	}
	return nil
}

func (l *Lease) seizeNext(ctx context.Context) error {
	highest, _, err := l.list(ctx)
	if err != nil {
		return err
	}
	data, _, err := l.get(ctx, highest, termFile)
	if err != nil {
		return err
	}
	last, _ := parseRecord(data) // Without the earlier holders, a standby only waits longer.
	return l.take(ctx, highest+1, last, newLedgerTail(l.blobs, l.job))
}

// take tries to create the term that follows the term with the record last. It sets l.term if this
// process then holds the lease.
func (l *Lease) take(ctx context.Context, term int64, last record, ledger *ledgerTail) error {
	previous := last.holders()
	if len(previous) > maxPrevious {
		// The holder with the newest claim stays, or it would seem to have had no lease. Half of the
		// others go, so that few starts read the ledger here.
		if err := ledger.advance(ctx); err != nil {
			return err
		}
		kept := maxPrevious / 2
		if i := slices.Index(previous, ledger.claim.Process); i >= kept {
			previous[kept] = previous[i]
			kept++
		}
		previous = previous[:kept]
	}
	l.self.Previous = previous
	if created, err := l.create(ctx, term, termFile, l.self); !created {
		return err
	}
	return l.confirm(ctx, term)
}

// confirm sets l.term to a term that this process has created, unless a higher term exists: a paused
// process can create a term that was deleted.
func (l *Lease) confirm(ctx context.Context, term int64) error {
	highest, older, err := l.list(ctx)
	if err != nil || highest > term {
		return err
	}
	l.term, l.older = term, older
	return nil
}

// Superseded reports whether the newest claim in the ledger is from another process. A claim that
// Await had already seen does not count. Most calls make one request.
func (l *Lease) Superseded(ctx context.Context) (bool, error) {
	if err := l.claims.advance(ctx); err != nil {
		return false, err
	}
	return l.claims.claim.Attempt > l.claimBefore && l.claims.claim.Process != l.self.Process, nil
}

// Release lets a standby start at once. It does nothing if the lease is not held. Its one request has
// a deadline of five seconds, which HDFS may exceed. After a failure, the lease expires as if the
// process had been killed. The failure is an error only if a standby watches the lease.
func (l *Lease) Release(ctx context.Context) error {
	if l.term == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, releaseLimit)
	defer cancel()
	// The release is a term of its own, so a renewal that arrives late cannot undo it.
	next, released := l.term+1, l.self
	l.term, released.Released = 0, true
	if _, err := l.create(ctx, next, termFile, released); err != nil && l.watched.Load() {
		return fmt.Errorf("release the lease %s in %s: %w", l.dir, l.blobs, err)
	}
	return nil
}
