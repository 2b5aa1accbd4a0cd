package jetstream

import (
	"context"
	"fmt"
	"time"

	natsjs "github.com/nats-io/nats.go/jetstream"

	"github.com/weirstream/weir/connector"
)

// checkStream returns the description of the stream if it is the stream of the cursor and still reaches it.
func (f *fetcher) checkStream(ctx context.Context, opts ...natsjs.StreamInfoOpt) (*natsjs.StreamInfo, error) {
	info, err := f.reader.conn.streamInfo(ctx, opts...)
	switch c := &f.cursor; {
	case err != nil:
		return nil, err
	case info.Created.UnixNano() != c.Created:
		return nil, fatalf("the stream %s was created again at %s, or the servers are others, so the source's position at sequence %d means nothing; to read the new stream, %s",
			c.Stream, info.Created.UTC().Format(time.RFC3339), c.Next, startAgain)
	case endOf(info) >= c.Next:
		return info, nil
	}
	err = f.rolledBack(fmt.Sprint("it ends at sequence ", info.State.LastSeq))
	if info.Config.Replicas > 1 {
		return nil, doubtful{err} // A replica can deliver a message before the leader has applied it.
	}
	return nil, connector.Fatal(err)
}

// checkLastMessage detects a stream that was rolled back and has grown past the cursor again.
func (f *fetcher) checkLastMessage(ctx context.Context) error {
	c := &f.cursor
	if c.Time == 0 || c.Next == 1 {
		return nil
	}
	m, err := f.reader.conn.message(ctx, messageQuery{Sequence: c.Next - 1})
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
