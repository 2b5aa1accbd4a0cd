package jetstream

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"
	natsjs "github.com/nats-io/nats.go/jetstream"

	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/contract/prior"
	"github.com/weirstream/weir/internal/jobcontext"
)

// maxListedSubjects is the number of subjects that a server lists in one answer.
const maxListedSubjects = 100_000

// author identifies the job behind a marker, whose subject has only a hash of its key.
type author struct {
	// Sink is a hash of the job's name, the sink's id and the sink's subject. Their text may not fit into a marker.
	Sink    string `json:"sink"`
	Lineage string `json:"lineage"`
}

// authorOf returns the author of the markers of a key. It is nil unless the job is unbounded, because no other job has
// to find the output of a backfill.
func (p *publisher) authorOf(ctx context.Context, key writeahead.Key) *author {
	if jobcontext.From(ctx).Input != jobcontext.UnboundedInput {
		return nil
	}
	return &author{Sink: p.sinkHash(), Lineage: key.Lineage}
}

func (p *publisher) sinkHash() string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s\x00%s\x00%s", p.committer.Job(), p.committer.Operator(), p.config.subject))
	return hex.EncodeToString(sum[:8])
}

// FindOutput implements prior.Finder. It needs no IsEmpty, because a purge also deletes the markers.
func (p *publisher) FindOutput(ctx context.Context, q prior.Query) (prior.Output, error) {
	out := prior.Output{Destination: "the stream " + p.config.stream}
	err := p.config.persist(ctx, "reading the markers of the JetStream sink", func() (err error) {
		out.Commits, err = p.findCommits(ctx, q)
		return err
	})
	return out, err
}

func (p *publisher) findCommits(ctx context.Context, q prior.Query) (commits []prior.Commit, _ error) {
	t, err := describeTarget(ctx, p.conn, p.config.subject)
	if err != nil {
		return nil, err
	}
	lineages, err := p.listMarkerSubjects(ctx, t, q.Resumes)
	if err != nil {
		return nil, err
	}
	for _, lineage := range q.Lineages {
		id := markerID(writeahead.Key{Lineage: lineage, Operator: p.committer.Operator()})
		for _, subject := range markerSubjects(t.Config.Subjects, id) {
			lineages[subject] = lineage
		}
	}
	for subject, lineage := range lineages {
		m, err := p.conn.message(ctx, messageQuery{LastFor: subject})
		if err != nil {
			return nil, err
		}
		if commit, ok := p.commitOf(m, lineage); ok {
			commits = append(commits, commit)
		}
	}
	return commits, nil
}

// listMarkerSubjects returns the subjects that may hold markers, each with the empty string for its unknown lineage.
func (p *publisher) listMarkerSubjects(ctx context.Context, t *target, urgent bool) (map[string]string, error) {
	const anyID = "\x00"
	subjects := map[string]string{}
	for _, template := range markerSubjects(t.Config.Subjects, anyID) {
		// A wildcard stands only for a whole token, so such a filter also matches the subjects of records.
		filter := strings.ReplaceAll(template, markerToken+"_"+anyID, "*")
		if urgent && filter != template && t.State.NumSubjects > maxListedSubjects {
			continue
		}
		info, err := p.conn.streamInfo(ctx, natsjs.WithSubjectFilter(strings.ReplaceAll(filter, anyID, "*")))
		if err != nil {
			return nil, err
		}
		for subject := range info.State.Subjects {
			if slices.ContainsFunc(strings.Split(subject, "."), func(token string) bool { return strings.HasPrefix(token, markerToken) }) {
				subjects[subject] = ""
			}
		}
	}
	return subjects, nil
}

// commitOf returns the commit that a message shows, if it is a marker of this job. m may be nil, and lineage is that of
// the message's subject, or empty.
func (p *publisher) commitOf(m *storedMessage, lineage string) (_ prior.Commit, ok bool) {
	if m == nil {
		return prior.Commit{}, false
	}
	// An unreadable marker may belong to another job. The sink reports its own when it needs it.
	header, _ := nats.DecodeHeadersMsg(m.Header)
	v, err := decodeMarker(header.Get(markerHeader))
	if err != nil || v.Place == nil {
		return prior.Commit{}, false
	}
	if lineage == "" && v.Author != nil && v.Author.Sink == p.sinkHash() {
		lineage = v.Author.Lineage
	}
	checkpoint := max(v.Place.Marker.Checkpoint(), v.Place.Checkpoint)
	return prior.Commit{Lineage: lineage, Checkpoint: checkpoint, Time: m.Time}, lineage != ""
}
