package jetstream

import (
	"slices"

	natsjs "github.com/nats-io/nats.go/jetstream"

	"github.com/weirstream/weir/internal/health"
)

// isSparse reports whether the stream is a mirror with a filter. Such a mirror keeps the sequences of its origin, and
// the server describes those of other subjects as deleted.
func isSparse(info *natsjs.StreamInfo) bool {
	selects := func(filter string) bool { return filter != "" && filter != allSubjects }
	m := info.Config.Mirror
	return m != nil && (selects(m.FilterSubject) ||
		slices.ContainsFunc(m.SubjectTransforms, func(t natsjs.SubjectTransformConfig) bool { return selects(t.Source) }))
}

// trimmedFromMirror returns the parts of the gaps in which the limits or a purge of a sparse stream may have deleted
// messages. Both delete from the oldest message on.
func (f *fetcher) trimmedFromMirror(gaps []span, info *natsjs.StreamInfo) (trimmed []span) {
	health.WarnOnce(f.reader.ctx.Context(), "the stream "+f.cursor.Stream+" is a mirror with a filter, so the JetStream source cannot notice every deletion of an unread message; "+
		"if it must, read a stream that has the origin among its sources")
	// The first message of an empty mirror also follows a gap. That gap is no loss if the consumer has waited for the
	// message or the job has begun before it, unless a burst has filled the mirror.
	limits, state := &info.Config, &info.State
	full := limits.MaxMsgs > 0 && int64(state.Msgs) >= limits.MaxMsgs || limits.MaxBytes > 0 && int64(state.Bytes) >= limits.MaxBytes/2
	neverFilled := f.cursor.Next == 1 && f.cursor.Time == 0
	if (f.gaps.waited || neverFilled) && !full && gaps[0].from == f.cursor.Next {
		gaps = gaps[1:]
	}
	for _, g := range gaps {
		if end := min(g.to, firstOf(info)); g.from < end {
			trimmed = append(trimmed, span{g.from, end})
		}
	}
	return trimmed
}
