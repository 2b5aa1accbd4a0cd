package file

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"time"
)

// This file examines a listing of a watching source. All of it runs outside the enumerator's goroutine.

// longestPause limits the time for which a scan waits to see whether its new files grow.
const longestPause = time.Second

// scan is what a listing has changed.
type scan struct {
	// complete holds the files that have stopped growing, and whose content is not remembered. It is sorted by path.
	complete []arrival
	// moved holds the files that were only touched, uploaded again or renamed.
	moved []move
	// writing holds, by path, the files that QuietFor excludes or that grow. growing holds only the latter.
	writing, growing map[string]Info
	// undigested holds the remembered files whose content is not known.
	undigested []Info
}

// arrival is a file with its contentDigest, which is 0 if it is not known.
type arrival struct {
	Info
	content int64
}

// examine compares a listing with the remembered files. Calls of it do not overlap.
func (e *enumerator) examine(ctx context.Context, found []Info) (*scan, error) {
	now := time.Now()
	d := e.seen.compare(found, e.config, now)
	s := &scan{writing: map[string]Info{}, growing: map[string]Info{}, undigested: d.undigested}
	var quiet []Info
	for _, f := range d.arrived {
		if e.config.isQuiet(f, now) {
			quiet = append(quiet, f)
		} else {
			s.writing[f.Path] = f
		}
	}
	complete, err := e.dropGrowing(ctx, quiet, s)
	if err != nil {
		return nil, err
	}
	departed := newDepartures(d, e.config.isRemote())
	arrivals, err := e.digestArrivals(ctx, complete, departed, s)
	if err != nil {
		return nil, err
	}
	s.moved, s.complete = departed.match(arrivals)
	if e.isScheduled {
		e.digestRemembered(ctx, s)
	}
	e.growing = s.growing
	return s, nil
}

// digestRemembered computes the digests that digestRest would, because a scheduled run does not wait for that.
func (e *enumerator) digestRemembered(ctx context.Context, s *scan) {
	digests, _ := e.contentDigests(ctx, s.undigested) // The reader of a file reports why it cannot be read.
	for i, f := range s.undigested {
		if digests[i] != 0 {
			e.storeDigest(f, digests[i])
		}
	}
}

// dropGrowing returns the files that have stopped growing, and adds the others to s. It ignores their age, because a
// program can set the modification time, and the clock of a file server can be wrong.
func (e *enumerator) dropGrowing(ctx context.Context, files []Info, s *scan) (complete []Info, err error) {
	if e.config.completeOnArrival || e.config.isRemote() { // An object is listed only when its upload is complete.
		return files, nil
	}
	var unknown []Info
	for _, f := range files {
		// A writer can pause, so a file that was seen growing must stay unchanged from one scan to the next.
		switch before, grew := e.growing[f.Path]; {
		case !grew:
			unknown = append(unknown, f)
		case sameVersion(before, f):
			complete = append(complete, f)
		default:
			s.writing[f.Path], s.growing[f.Path] = f, f
		}
	}
	if len(unknown) == 0 {
		return complete, nil
	}
	select {
	case <-time.After(min(e.config.every, longestPause)):
	case <-ctx.Done():
	}
	later, errs := make([]Info, len(unknown)), make([]error, len(unknown))
	e.inParallel(ctx, len(unknown), func(i int) {
		defer recoverAs(&errs[i])
		later[i], errs[i] = e.storage.Stat(ctx, unknown[i].Path)
	})
	for i, f := range unknown {
		switch {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case errors.Is(errs[i], fs.ErrNotExist): // It may have been renamed into place, which the next listing shows.
		case errs[i] != nil:
			return nil, &ReadError{f.Path, errs[i]}
		case sameVersion(later[i], f):
			complete = append(complete, f)
		default:
			s.writing[f.Path], s.growing[f.Path] = later[i], later[i]
		}
	}
	slices.SortFunc(complete, byPath)
	return complete, nil
}

// digestArrivals computes the digests of all files that may have a departed content, and of one batch of the others, or
// all in a scheduled run. If one of the former has changed meanwhile, it moves to s.writing.
func (e *enumerator) digestArrivals(ctx context.Context, files []Info, departed *departures, s *scan) ([]arrival, error) {
	var suspects, others []Info
	for _, f := range files {
		if departed.mayHave(f) {
			suspects = append(suspects, f)
		} else {
			others = append(others, f)
		}
	}
	digests, err := e.contentDigests(ctx, suspects)
	if err != nil {
		return nil, err
	}
	arrivals := make([]arrival, 0, len(files))
	for i, f := range suspects {
		if digests[i] == 0 {
			s.writing[f.Path], s.growing[f.Path] = f, f
		} else {
			arrivals = append(arrivals, arrival{f, digests[i]})
		}
	}
	batch := others
	if !e.isScheduled {
		batch = others[:fitInBatch(others)]
	}
	digests, _ = e.contentDigests(ctx, batch) // The reader of a file reports why it cannot be read.
	for i, f := range others {
		a := arrival{Info: f}
		if i < len(digests) {
			a.content = digests[i]
		}
		arrivals = append(arrivals, a)
	}
	slices.SortFunc(arrivals, func(a, b arrival) int { return byPath(a.Info, b.Info) })
	return arrivals, ctx.Err()
}
