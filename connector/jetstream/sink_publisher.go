package jetstream

import (
	"context"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/writeahead"
)

// minBatchSize has room for one record.
const minBatchSize = markersPerBatch + 1

// markerAge is how long after a batch the publisher continues without reading the marker again.
const markerAge = time.Second

// publisher implements writeahead.Publisher. A writeahead.Batch is not one atomic step here, but each
// marker counts the records that are published, and the next try begins after them.
type publisher struct {
	committer connector.CommitterContext
	config    *sinkConfig
	conn      *connection
	recorded  func(context.Context, writeahead.Key) (writeahead.Marker, error)
	chains    map[writeahead.Key]*chain
	// target is the stream as the last readChain has seen it.
	target    *target
	batchSize int
	patience  patience
}

func newPublisher(committer connector.CommitterContext, c *sinkConfig) *publisher {
	return &publisher{committer: committer, config: c, conn: &connection{clientConfig: &c.clientConfig}, chains: map[writeahead.Key]*chain{}, batchSize: c.batchSize}
}

// UseRecordedMarkers is called by package writeahead before any other method.
func (p *publisher) UseRecordedMarkers(recorded func(context.Context, writeahead.Key) (writeahead.Marker, error)) {
	p.recorded = recorded
}

func (p *publisher) chain(key writeahead.Key) *chain {
	if p.chains[key] == nil {
		id := markerID(key)
		p.chains[key] = &chain{key: key, id: id, intents: newIntents(p.committer.SinkStorage(), id, p.committer.Attempt())}
	}
	return p.chains[key]
}

func (p *publisher) Marker(ctx context.Context, key writeahead.Key) (writeahead.Marker, error) {
	c := p.chain(key)
	err := p.patience.judge(p.readChain(ctx, c))
	return c.place.Marker, err
}

func (p *publisher) Publish(ctx context.Context, b *writeahead.Batch[logRecord]) error {
	if own := (logRecordCodec{}).Format(); b.Format != own {
		return fatalf("the write-ahead log holds records in format %s version %d, but the sink reads %s version %d; "+
			"run the previous version of the job until it has published the log, and suspend it", b.Format.ID, b.Format.Version, own.ID, own.Version)
	}
	c := p.chain(b.Key)
	if time.Since(c.checked) > markerAge || c.partial() { // A server that restarts may add to a partial batch.
		if err := p.readChain(ctx, c); err != nil {
			return err
		}
	}
	c.checked = (time.Time{})
	if c.place.Marker != b.Previous {
		return errMarkerMoved
	}
	info, err := p.conn.streamInfo(ctx) // The target of a busy process may be old.
	if err != nil {
		return err
	}
	next := intent{Created: p.target.Created.UnixNano(), Base: c.sequence, From: c.marked, To: b.Marker, Replicated: info.Config.Replicas > 1}
	if err := c.intents.announce(ctx, next); err != nil {
		return err
	}
	err = p.send(ctx, c, b)
	if err == nil && !next.Replicated && p.mayConfirmGaps(info) {
		err = p.checkLastBatch(ctx, c)
	}
	if isFull(err) { // The place must be known before somebody makes room by deleting messages.
		_ = p.readChain(ctx, c) // The next try repeats it.
		c.checked = time.Time{}
	}
	if hasCode(err, codeBatchTooLarge) && p.batchSize > minBatchSize {
		p.batchSize = max(minBatchSize, p.batchSize/2)
		p.committer.Logger().Info("the servers refuse the size of the JetStream sink's batches, so the sink halves it", "messages", p.batchSize)
	}
	if err != nil {
		return err
	}
	c.checked = time.Now()
	c.intents.forget(ctx, b.Previous)
	return nil
}

// send publishes the records that the chain's place does not cover.
func (p *publisher) send(ctx context.Context, c *chain, b *writeahead.Batch[logRecord]) error {
	s, err := newSender(p, c, p.authorOf(ctx, c.key))
	if err != nil {
		return err
	}
	defer s.close()
	// at is the place after the records so far. The count of a checkpoint that was given up does not apply.
	at, published := place{Marker: b.Previous, Checkpoint: b.Marker.Checkpoint()}, int64(0)
	if c.place.Checkpoint == at.Checkpoint {
		published = c.place.Records
	}
	var m Message
	err = b.Encoded(ctx, func(record []byte, eventTime int64) error {
		before := at
		at.Records++
		if at.Records <= published {
			return nil
		}
		if err := logRecord(record).decode(&m); err != nil {
			return connector.Fatal(err)
		}
		size, refusal := p.target.check(&m)
		// The records of a batch are consecutive in the log, so that their number gives the place after a partial batch.
		if s.records > 0 && (refusal != nil || !s.fits(size)) {
			if err := s.commit(ctx, before); err != nil {
				return err
			}
		}
		if refusal != nil { // The stream has changed since the writer's check.
			return p.config.unwritable(commitCounter{p.committer, ctx}, &connector.RecordError{Key: m.Subject, Record: string(m.Data), EventTime: eventTime, Err: refusal})
		}
		return s.add(&m, size, before)
	})
	if err != nil {
		return err
	}
	end := place{Marker: b.Marker}
	if published > at.Records { // An earlier attempt had larger batches.
		end.Checkpoint, end.Records = at.Checkpoint, published-at.Records
	}
	return s.commit(ctx, end)
}

func (p *publisher) Close() error {
	p.conn.close()
	return nil
}

// commitCounter is the connector.Counter of one commit.
type commitCounter struct {
	connector.CommitterContext
	ctx context.Context
}

func (c commitCounter) Context() context.Context { return c.ctx }
