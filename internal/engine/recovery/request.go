package recovery

import (
	"fmt"
	"path"
	"strings"

	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/location"
)

// A restore request is applied only once. A supervisor restarts the job with the same flags, and
// the job must not roll back each time, even if other requests were made manually in between. To
// repeat a request on purpose, the user numbers it: --rewind=2.

// appliedBy returns the attempt that applied req, or 0 if no attempt did. names is the snapshot at
// the request's path, or nil if it was not loaded. --fresh applies again once the job has finished
// or was canceled.
func (h *history) appliedBy(req RestoreRequest, names *Ref) (attempt int64) {
	if outcome := h.final[h.running].Outcome; req.Fresh && (outcome == Finished || outcome == Canceled) {
		return 0
	}
	return h.recordedBy(req, names)
}

// dropOwnFresh ignores --fresh if this process has already applied it. A cluster can restart a job
// that has just finished, and the job must not publish its output again.
func (s *starter) dropOwnFresh(h *history) {
	if !s.req.Fresh || s.Process == "" || h.claims[h.running].Process != s.Process {
		return
	}
	if attempt := h.recordedBy(s.req, nil); attempt != 0 {
		s.Logger.Warn("ignoring --fresh, which this job has already applied; a higher number, as in --fresh=2, applies it again", "attempt", attempt)
		s.req = RestoreRequest{}
	}
}

// recordedBy returns the last attempt that recorded req as applied, or 0.
func (h *history) recordedBy(req RestoreRequest, names *Ref) (attempt int64) {
	for _, r := range h.restored {
		if r.Explicit && r.Request != nil && r.Request.flags() == req.flags() && r.restoredFrom(req.Path, names) {
			attempt = max(attempt, r.Attempt)
		}
	}
	return attempt
}

// flags returns the request without its path.
func (r RestoreRequest) flags() RestoreRequest {
	r.Path = ""
	return r
}

// stored returns the request as the ledger records it. Its path is only shown and
// compared, never opened, so it needs no secrets.
func (r RestoreRequest) stored() *RestoreRequest {
	r.Path = withoutSecrets(r.Path)
	return &r
}

// withoutSecrets masks the secrets in the parameters of a storage URL. The rest
// identifies the snapshot and is kept; package location refuses a password there.
// Records of earlier releases hold the secrets, so a comparison must mask both sides.
func withoutSecrets(place string) string {
	i := strings.Index(place, "?")
	if i < 0 || !location.IsURL(place) {
		return place
	}
	return place[:i] + redact.URL(place[i:])
}

// restoredFrom reports whether the request in a restored record named the same snapshot: by an
// equivalent path, or because names is the snapshot that it restored.
func (r Record) restoredFrom(place string, names *Ref) bool {
	return directoryOf(withoutSecrets(r.Request.Path)) == directoryOf(withoutSecrets(place)) ||
		names != nil && r.Snapshot != nil && r.Snapshot.Same(*names)
}

func directoryOf(place string) string {
	if path.Base(place) == snapshot.MetadataName {
		place = path.Dir(place)
	}
	return place
}

// unapplied returns req with --rewind or a number added as needed, so that it counts as a new
// request.
func (h *history) unapplied(req RestoreRequest, names *Ref) RestoreRequest {
	for h.appliedBy(req, names) != 0 {
		if req.Path != "" && !req.Rewind {
			req.Rewind = true
			continue
		}
		req.Nth = max(req.Nth, 1) + 1
	}
	return req
}

// restoreFlags returns the flags that restore s, even if an earlier request already restored it.
func (v *view) restoreFlags(s *found, rewind bool) string {
	flags := v.unapplied(RestoreRequest{Path: v.opts.userPath(s.ref), Rewind: rewind}, &s.ref).String()
	if v.acknowledgedLoss(s) != "" {
		flags += fmt.Sprintf(" --accept-loss %d", s.ref.ID)
	}
	return flags
}

// flagsFor returns the flags that restore s and the consequence of using them, or the refusal if no
// flags can restore it.
func (v *view) flagsFor(s *found) (flags, cost string, err error) {
	rewind := false
	if _, err = v.checkExplicit(s, rewind); err != nil {
		rewind = true
		cost, err = v.checkExplicit(s, rewind)
	}
	if err != nil {
		return "", "", err
	}
	return v.restoreFlags(s, rewind), joinClauses(cost, v.acknowledgedLoss(s)), nil
}

// warnAlreadyApplied logs that an earlier attempt already applied the request.
func (s *starter) warnAlreadyApplied(attempt int64, names *Ref) {
	s.Logger.Warn("ignoring the restore flags and resuming normally: an earlier attempt already applied them, and they apply only once because a supervisor repeats them on every restart",
		"flags", s.req.String(), "attempt", attempt, "to do it once more", s.view.unapplied(s.req, names).String())
}

// storedTimes returns the times of --start-at and --publish-from of the run that from continues.
func (s *starter) storedTimes(from origin) (times snapshot.Reprocess) {
	switch {
	case from.found != nil:
		times = from.meta.Reprocess
	case s.view.running == 0:
		times = s.claim.Reprocess
	}
	if from.explicit {
		return times
	}
	return s.view.restored[s.view.running].Reprocess.Or(times)
}
