package logical

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/postgres/internal/client"
	"github.com/weirstream/weir/connector/postgres/internal/column"
	"github.com/weirstream/weir/internal/base/backoff"
)

const (
	statusPeriod = 250 * time.Millisecond
	// The server sends each change in a packet of its own. A pause after a read of fewer than smallRead
	// bytes saves both sides a system call for each change.
	smallRead  = 8 << 10
	smallPause = 500 * time.Microsecond
)

var (
	errStreamEnded = errors.New("the server has ended the replication stream")
	errRenewal     = errors.New("a reload or the release of the log needs a new replication connection")
)

// logStream is one replication connection, and those that replace it after errRenewal.
type logStream struct {
	reader *Reader
	conn   *replicationConn
	report *connector.Retry
	// resume follows the last batch that the reader has got.
	resume *logSplit
	// copied is true if the stream reads a temporary copy of the slot, which no checkpoint needs.
	copied bool
	// slot is the slot that conn reads, or is empty.
	slot    string
	decoder logDecoder
	// loadEnd is after the last query of the snapshot.
	loadEnd pglogrepl.LSN
	// received is the position up to which the server has sent its log.
	received pglogrepl.LSN
	// heard is true if a message has arrived since the last tick.
	heard               bool
	lastCheck, nextTick time.Time
	// reload is nil unless a table is being read again.
	reload *reload
	// visible is the commit of the last transaction that a query has been found to see.
	visible pglogrepl.LSN
	// encoding is the server's encoding if the messages have it, and is empty if they have UTF-8.
	encoding string
}

func (r *Reader) followLog(ctx context.Context, resume logSplit) error {
	r.conn.disconnect() // The session has the settings for ranges.
	return r.conn.retry(ctx, "reading the log of PostgreSQL", func(report *connector.Retry) error {
		s := &logStream{reader: r, report: report, resume: &resume, copied: resume.Origin.Temporary || connector.IsDryRun(ctx)}
		defer func() { s.conn.close() }()
		defer s.endReload()
		err := errRenewal
		for errors.Is(err, errRenewal) {
			if err := r.conn.briefly(ctx, s.open); err != nil {
				return err
			}
			err = s.read(ctx)
		}
		if again := s.takeOverConversion(ctx, err); again != nil {
			return again
		}
		if client.HasClass(err, "22", "42") && !client.IsFatal(err) {
			return resume.Origin.refuse("the server cannot decode its log: %v", err)
		}
		return err
	})
}

func (s *logStream) open(ctx context.Context) (err error) {
	queries, at := &s.reader.conn, s.resume.At
	s.decoder = logDecoder{origin: s.resume.Origin, at: at, relations: map[uint32]*logRelation{}, batch: new(fetched)}
	o := &s.decoder.origin
	if s.copied { // The slot ends with its connection, so it must be copied first.
		defer s.conn.close()
	} else {
		s.conn.close()
	}
	if s.conn, err = queries.dialReplication(ctx); err != nil {
		return err
	}
	if err := o.verifyServer(ctx, s.conn.PgConn, at); err != nil {
		return err
	}
	if err := s.checkCatalog(ctx); err != nil {
		return err
	}
	if err := errors.Join(s.decoder.catalog.warnOfLooseKeys(ctx, queries.Connection), s.chooseEncoding(ctx)); err != nil {
		return err
	}
	if !at.Loaded {
		if err := o.recordServerStart(ctx, queries.Connection); err != nil {
			return err
		}
		if s.loadEnd, err = queries.flushLog(ctx); err != nil {
			return err
		}
	}
	if err := s.findBacklogEnd(ctx); err != nil {
		return err
	}
	former, slot := cmp.Or(s.slot, o.Slot), o.Slot
	process, _, err := o.verifySlot(ctx, queries.Connection, former, at.LSN)
	switch {
	case err != nil:
	case s.copied:
		slot = temporarySlot(slot)
		_, err = s.conn.Exec(ctx, fmt.Sprintf("SELECT pg_copy_logical_replication_slot('%s', '%s', true)", former, slot)).ReadAll()
	case process != 0:
		err = s.reader.freeSlot(ctx, slot, process)
	}
	if err == nil && s.reader.backlog.releaseIsDue() {
		err = s.reader.releaseLog(ctx, slot)
	}
	if err != nil {
		return err
	}
	options := pglogrepl.StartReplicationOptions{PluginArgs: []string{"proto_version '1'", "publication_names '" + o.Publication + "'"}}
	s.slot, s.reader.sender = slot, s.conn.process
	// The stream begins with the last transaction that the job has read, which the decoder compares; see
	// logDecoder.repeating. The server starts at the slot's position if that is later.
	if err := pglogrepl.StartReplication(ctx, s.conn.PgConn, slot, at.Last.LSN, options); err != nil {
		return err
	}
	// Only now can no other client move the slot.
	process, confirmed, err := o.verifySlot(ctx, queries.Connection, slot, at.LSN)
	if err != nil {
		return err
	}
	s.decoder.repeating = confirmed <= at.Last.LSN
	if process != s.conn.process {
		return errors.New("the replication connection has ended, or has reached another server than the connection for queries")
	}
	if s.copied {
		s.reader.ctx.SendEvent(sourceEvent{Copied: true})
	}
	return nil
}

func (s *logStream) checkCatalog(ctx context.Context) (err error) {
	s.decoder.catalog, err = s.reader.verifyCatalog(ctx, s.reader.conn.Connection, &s.decoder.origin)
	s.lastCheck = time.Now()
	s.decoder.version++
	return err
}

// read returns only with an error.
func (s *logStream) read(ctx context.Context) error {
	socket := s.conn.Conn()
	defer context.AfterFunc(ctx, func() { _ = socket.Close() })() // This ends a read.
	s.decoder.server = streamServer{s, ctx}
	s.decoder.mark()
	// A context that can end would be watched again for each message.
	err, unwatched := s.tick(ctx), context.Background()
	for size := 0; err == nil; {
		var message pgproto3.BackendMessage
		message, err = s.conn.ReceiveMessage(unwatched)
		switch m := message.(type) {
		case *pgproto3.CopyData:
			size += len(m.Data)
			err = s.handle(ctx, m.Data)
		case *pgproto3.ErrorResponse:
			err = pgconn.ErrorResponseToPgError(m)
		case *pgproto3.CopyDone, *pgproto3.CommandComplete:
			err = errStreamEnded
		case nil:
			if errors.Is(err, os.ErrDeadlineExceeded) {
				err = s.tick(ctx)
			}
		}
		if err == nil && s.conn.Frontend().ReadBufferLen() == 0 {
			err = s.deliver(ctx)
			if size < smallRead {
				backoff.Sleep(ctx, smallPause)
			}
			size = 0
		}
	}
	return err
}

func (s *logStream) handle(ctx context.Context, data []byte) (err error) {
	d, in := &s.decoder, messageReader{rest: data}
	s.heard = true
	kind, position := in.byte(), in.lsn()
	s.received = max(s.received, position)
	switch kind {
	case pglogrepl.XLogDataByteID:
		in.take(16)
		err = d.decode(in.rest)
	case pglogrepl.PrimaryKeepaliveMessageByteID:
		err = d.skipTo(position)
		in.take(8)
		if err == nil && in.byte() != 0 {
			err = s.sendStatus(0, false)
		}
	}
	if err != nil {
		return err
	}
	if !d.at.Loaded && d.isBetweenTransactions() && d.at.LSN >= max(s.loadEnd, d.at.Ahead) {
		if err := s.query(ctx, s.checkCatalog); err != nil {
			return err
		}
		d.endLoad()
	}
	if s.reload != nil {
		if err := s.continueReload(ctx); err != nil {
			return err
		}
	}
	if first := d.divideIfLarge(s.reader.WholeChanges, s.reader.wholeBytes); first {
		s.reader.ctx.Count("transactionsDivided", 1)
		s.reader.ctx.Logger().Warn("a transaction is too large to be held in memory, so a checkpoint may contain a part of it", "commit", d.commit.LSN.String())
	}
	if d.isFull() {
		return s.deliver(ctx)
	}
	return nil
}

// deliver passes the finished records to the reader, and keeps the connection alive while it waits.
func (s *logStream) deliver(ctx context.Context) error {
	b := s.decoder.take()
	for b != nil {
		select {
		case s.reader.batches <- b:
			// A new connection continues after this batch, because the reader still emits the batches that it has got.
			*s.resume = *b.splitAt(len(b.ends) - 1).Log
			s.reader.ctx.Wake()
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(time.Until(s.nextTick)):
			s.heard = true
			if err := s.tick(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// tick does the periodic work, and makes a read end when that work is due again.
func (s *logStream) tick(ctx context.Context) error {
	if s.heard {
		s.heard = false
		s.report.Succeeded()
	}
	if time.Since(s.lastCheck) >= s.reader.CatalogPeriod {
		if err := s.query(ctx, s.checkCatalog); err != nil {
			return err
		}
	}
	if err := s.planReload(ctx); err != nil {
		return err
	}
	released := pglogrepl.LSN(s.reader.released.Load())
	if s.copied {
		released = s.resume.At.LSN
	}
	s.nextTick = time.Now().Add(statusPeriod)
	// A server that shuts down waits until the last status has flushed everything, or has no flush position.
	err := errors.Join(s.sendStatus(released, false), s.sendStatus(0, true), s.conn.Conn().SetReadDeadline(s.nextTick))
	if err != nil {
		return err
	}
	s.reader.backlog.confirmed.Store(uint64(released))
	if s.reader.backlog.releaseIsDue() && s.reload == nil {
		return errRenewal
	}
	return nil
}

// sendStatus advances the slot to flushed, unless that is 0. The function of pglogrepl would replace 0
// with the received position.
func (s *logStream) sendStatus(flushed pglogrepl.LSN, wantsReply bool) error {
	data := []byte{pglogrepl.StandbyStatusUpdateByteID}
	for _, n := range [...]uint64{uint64(s.received), uint64(flushed), 0, uint64(time.Now().UnixMicro() - column.EpochSeconds*1e6)} {
		data = binary.BigEndian.AppendUint64(data, n)
	}
	data = append(data, 0)
	if wantsReply {
		data[len(data)-1] = 1
	}
	s.conn.Frontend().Send(&pgproto3.CopyData{Data: data})
	return s.conn.Frontend().Flush()
}
