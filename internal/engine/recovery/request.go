package recovery

import (
	"context"
	"crypto/sha256"
	"fmt"
	"path"
	"strings"

	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/location"
)

// A restore request is applied only once. To repeat a request on purpose, the user numbers it: --rewind=2.
// This file identifies requests, and request_repeat.go handles a request that the job has already applied.

// NewRequest returns the request that the flags make. The arguments are as in StartOptions.
func NewRequest(restorePath string, rewind, fresh bool, nth int) RestoreRequest {
	req := RestoreRequest{Path: restorePath, Rewind: rewind, Fresh: fresh}
	if nth > 1 && (rewind || fresh) {
		req.Nth = nth
	}
	return req
}

// appliedBy returns the last attempt that applied req, or 0. names is the snapshot at the request's path, or nil
// if it was not loaded.
func (h *history) appliedBy(req RestoreRequest, names *Ref) (attempt int64) {
	for _, r := range h.restored {
		appliedSameFlags := r.Explicit && r.Request != nil && r.Request.flags() == req.flags()
		if appliedSameFlags && r.restoredFrom(req, names) {
			attempt = max(attempt, r.Attempt)
		}
	}
	return attempt
}

// flags returns the request without its snapshot.
func (r RestoreRequest) flags() RestoreRequest {
	r.Path = ""
	r.Digest = ""
	return r
}

// same reports whether two requests have the same flags, and name the same path or the same content.
func (r RestoreRequest) same(other RestoreRequest) bool {
	sameContent := r.Digest != "" && r.Digest == other.Digest
	return r.flags() == other.flags() && (r.samePath(other) || sameContent)
}

func (r RestoreRequest) samePath(other RestoreRequest) bool {
	return directoryOf(withoutSecrets(r.Path)) == directoryOf(withoutSecrets(other.Path))
}

// otherContent reports whether the snapshots of two requests are known to differ.
func (r RestoreRequest) otherContent(other RestoreRequest) bool {
	return r.Digest != "" && other.Digest != "" && r.Digest != other.Digest
}

// digestOf returns the RestoreRequest.Digest of the snapshot at a user-facing path.
func (s *starter) digestOf(ctx context.Context, userPath string) (string, error) {
	if s.OpenPath == nil {
		return "", errNoOpenPath
	}
	blobs, dir, err := s.OpenPath(userPath)
	if err != nil {
		return "", err
	}
	data, err := blobs.Get(ctx, path.Join(snapshot.Dir(dir), snapshot.MetadataName))
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("%x", sha256.Sum256(data)), nil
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

// restoredFrom reports whether the request in a restored record named the same snapshot as req: by an
// equivalent path, or because names is the snapshot that it restored, without other edits.
func (r Record) restoredFrom(req RestoreRequest, names *Ref) bool {
	sameIdentity := names != nil && r.Snapshot != nil && r.Snapshot.Same(*names)
	sameUnedited := sameIdentity && !r.Request.otherContent(req)
	return r.Request.same(req) || sameUnedited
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
