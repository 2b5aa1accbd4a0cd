package jetstream

import (
	"context"
	"fmt"
	"time"

	natsjs "github.com/nats-io/nats.go/jetstream"

	"github.com/weirstream/weir/connector"
)

// checkStream returns a new description of the stream, which has passed checkInfo.
func (f *fetcher) checkStream(ctx context.Context) (*natsjs.StreamInfo, error) {
	info, _, err := f.reader.watch.since(ctx, time.Now())
	if err != nil {
		return nil, err
	}
	return info, f.checkInfo(ctx, info)
}

// checkInfo checks that a description is of the cursor's stream, and that the stream still reaches the cursor.
func (f *fetcher) checkInfo(ctx context.Context, info *natsjs.StreamInfo) error {
	if created := info.Created.UnixNano(); created != f.progress.created.Load() {
		if err := f.recognize(ctx, info); err != nil {
			return err
		}
		f.progress.created.Store(created)
	}
	if endOf(info) >= f.cursor.Next {
		return nil
	}
	err := f.rolledBack(fmt.Sprint("it ends at sequence ", info.State.LastSeq))
	if info.Config.Replicas > 1 {
		return doubtful{err} // A replica can deliver a message before the leader has applied it.
	}
	return connector.Fatal(err)
}

// recognize checks that a stream with another creation time is the cursor's stream. The time changes when a backup
// is restored, and before NATS 2.14.6 also when a stream is updated between two restarts. Messages keep their times.
func (f *fetcher) recognize(ctx context.Context, info *natsjs.StreamInfo) error {
	c, log := &f.cursor, f.reader.ctx.Logger().With("split", f.cursor.id(), "created", info.Created)
	switch same, err := f.hasKnownMessage(ctx, info); {
	case err != nil:
		return err
	case same:
		log.Info("the stream reports another creation time, but has the last message that the JetStream source knows")
		return f.checkLastMessage(ctx, info)
	case info.Created.UnixNano() > f.progress.created.Load() && c.Next == firstOf(info) && (c.Time == 0 || hasTrimmed(info, c.Next-1)):
		// No message is left to compare. The position skips and repeats nothing, even if the stream is new.
		log.Warn("the stream reports a later creation time, as it may after maintenance, and begins at the position of the JetStream source, which continues; " +
			"if the stream was created again, the unread messages of the old stream are lost")
		return nil
	}
	return fatalf("the stream %s was created again at %s, was restored from an older backup, or is on other servers: it lacks the last message that the source knows, "+
		"so the position at sequence %d means nothing; to read the new stream, %s", c.Stream, info.Created.UTC().Format(time.RFC3339), c.Next, startAgain)
}

// hasKnownMessage reports whether the stream has stored a message in the very nanosecond of the cursor's time.
func (f *fetcher) hasKnownMessage(ctx context.Context, info *natsjs.StreamInfo) (bool, error) {
	if f.cursor.Time == 0 {
		return false, nil
	}
	at := time.Unix(0, f.cursor.Time).UTC()
	if info.State.LastTime.Equal(at) {
		return true, nil
	}
	m, err := f.reader.conn.locate(ctx, info, messageQuery{StartTime: &at, NextFor: allSubjects})
	return m != nil && m.Time.Equal(at), err
}

// checkLastMessage detects a stream that was rolled back and has grown past the cursor again.
func (f *fetcher) checkLastMessage(ctx context.Context, info *natsjs.StreamInfo) error {
	c := &f.cursor
	if c.Time == 0 || c.Next <= firstOf(info) || lastTimeOf(info) == c.Time {
		return nil
	}
	m, err := f.reader.conn.locate(ctx, info, messageQuery{Sequence: c.Next - 1})
	if m != nil && m.Time.UnixNano() > c.Time {
		return connector.Fatal(f.rolledBack("that sequence now belongs to a newer message"))
	}
	return err
}

func (f *fetcher) rolledBack(evidence string) error {
	return fmt.Errorf("jetstream: the stream %s was rolled back, as by a power failure or a restore from a backup: the source has read up to sequence %d, but %s; "+
		"recover the stream, restore a snapshot from before the lost messages with -s and --rewind, or %s", f.cursor.Stream, f.cursor.Next-1, evidence, startAgain)
}

// lastTimeOf returns the time of the last message in Unix nanoseconds, or 0.
func lastTimeOf(info *natsjs.StreamInfo) int64 {
	if info.State.LastTime.Unix() <= 0 {
		return 0
	}
	return info.State.LastTime.UnixNano()
}
