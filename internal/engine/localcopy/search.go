package localcopy

import (
	"context"
	"errors"
	"fmt"
	"path"
	"time"

	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
)

const (
	// A standby polls pollsPerInterval times in each checkpoint interval, within minPoll and maxPoll. With an
	// interval of 10 s, it sees a checkpoint within 2.5 s.
	pollsPerInterval = 4
	minPoll, maxPoll = time.Second, 15 * time.Second
	// lookAhead is the number of ids that a poll tries once a checkpoint is due. A savepoint and a failed checkpoint
	// each use up an id, so checkpoint 7 may be followed by 9 or 10.
	lookAhead = 3
	// maxSteps is the number of new checkpoints that one poll follows by name. It ends the pursuit of a leader that
	// completes checkpoints as fast as the storage answers, such as one in 50 ms.
	maxSteps = 16
	// maxListPause is the longest wait for a listing while no checkpoint appears. It bounds the delay after a larger
	// jump of the ids, as from 7 to 500 in a restore of another job's savepoint, for $0.86 a month on S3.
	maxListPause = 90 * time.Second
)

// Search finds the id of the leader's newest checkpoint. It asks for _metadata by name and rarely lists, because a
// listing of a job takes six requests on S3, which cost as much as 75 reads.
//
// The standby's interval only sets the pause between polls. The leader may have another interval or none, so the time
// between its last two checkpoints decides when the next is due.
type Search struct {
	blobs storage.Blobs
	job   string
	poll  time.Duration

	// id is that of the newest checkpoint, or 0. It was first seen at the time seen, which was gap after its
	// predecessor.
	id   int64
	seen time.Time
	gap  time.Duration
	// overdue is the time from which a poll without a new checkpoint lists the job.
	overdue time.Time
}

// NewSearch returns a search for a standby whose own checkpoint interval is interval, or 0. It is not safe for
// concurrent use.
func NewSearch(blobs storage.Blobs, job string, interval time.Duration) *Search {
	poll := min(max(interval/pollsPerInterval, minPoll), maxPoll)
	return &Search{blobs: blobs, job: job, poll: poll, seen: time.Now()}
}

// Poll returns the pause between two calls of ByName.
func (s *Search) Poll() time.Duration { return s.poll }

// ByListing returns the id of the newest checkpoint, or 0 if the job has none.
func (s *Search) ByListing(ctx context.Context) (int64, error) {
	listing, err := recovery.ListJob(ctx, s.blobs, s.job)
	if err != nil {
		return 0, err
	}
	var newest int64
	for id, files := range listing.Checkpoints {
		if _, complete := files[snapshot.MetadataName]; complete {
			newest = max(newest, id)
		}
	}
	s.record(newest)
	return newest, nil
}

// ByName is like ByListing, but can miss a checkpoint whose id is not the next. It finds one of the next lookAhead ids
// when a checkpoint is due, and any other id when a checkpoint is overdue or the leader has deleted the last one.
func (s *Search) ByName(ctx context.Context) (int64, error) {
	if storage.IsDirectory(s.blobs) {
		// A listing is free here, and finds any id at once.
		return s.ByListing(ctx)
	}
	due := s.isDue()
	next, err := s.successor(ctx, due)
	switch {
	case err != nil:
		return 0, err
	case next != 0:
		return s.followFrom(ctx, next)
	case !time.Now().Before(s.overdue):
		return s.ByListing(ctx)
	case !due || s.id == 0:
		return s.id, nil
	}
	if exists, err := s.exists(ctx, s.id); exists || err != nil {
		return s.id, err
	}
	return s.ByListing(ctx)
}

// isDue reports whether the leader's last gap or the standby's interval has passed since the last checkpoint. Half a
// poll allows for jitter: after a gap of 10.1 s, the poll after 10 s is due.
func (s *Search) isDue() bool {
	return time.Since(s.seen) >= min(s.gap, pollsPerInterval*s.poll)-s.poll/2
}

// successor returns the id of a checkpoint that closely follows the last one, or 0.
func (s *Search) successor(ctx context.Context, due bool) (int64, error) {
	last := s.id + 1
	if due {
		last = s.id + lookAhead
	}
	for id := s.id + 1; id <= last; id++ {
		if exists, err := s.exists(ctx, id); exists || err != nil {
			return id, err
		}
	}
	return 0, nil
}

// followFrom returns the last of the successive checkpoints that begin with id.
func (s *Search) followFrom(ctx context.Context, id int64) (int64, error) {
	for range maxSteps {
		exists, err := s.exists(ctx, id+1)
		if err != nil {
			return 0, err
		}
		if !exists {
			s.record(id)
			return id, nil
		}
		id++
	}
	return s.ByListing(ctx)
}

// exists reports whether a checkpoint is complete. It avoids snapshot.Load, which lists the directory of a missing
// checkpoint for its error message, and GetRange, which takes two requests for a missing object.
func (s *Search) exists(ctx context.Context, id int64) (bool, error) {
	var err error
	name := path.Join(snapshot.CheckpointDir(s.job, id), snapshot.MetadataName)
	if dated, ok := s.blobs.(storage.Dated); ok {
		_, _, err = dated.Stat(ctx, name)
	} else {
		_, err = s.blobs.Get(ctx, name)
	}
	if err != nil && !errors.Is(err, storage.ErrNotFound) {
		return false, fmt.Errorf("look for %s in %s: %w", name, s.blobs, err)
	}
	return err == nil, nil
}

// record notes the newest id, and sets the time of the next listing. The pause grows with the leader's silence: with an
// interval of 10 s, an idle leader is listed after 15, 35, 75 and 155 s.
func (s *Search) record(id int64) {
	if id != s.id {
		s.id = id
		s.gap = time.Since(s.seen)
		s.seen = time.Now()
	}
	expected := max(s.gap, time.Since(s.seen), pollsPerInterval*s.poll)
	margin := 2 * s.poll // Both ends of a gap are known only to within a poll.
	s.overdue = time.Now().Add(min(expected+margin, maxListPause))
}
