package remote_test

import (
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"sync"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
)

// database is an exactly-once sink. It stands for a server that all processes reach.
type database struct {
	mu        sync.Mutex
	open      map[string]transaction
	committed map[string]bool
	rows      []record
}

type transaction struct {
	attempt int64
	rows    []record
}

func newDatabase() *database {
	return &database{open: map[string]transaction{}, committed: map[string]bool{}}
}

// labeled returns the committed records with a label.
func (d *database) labeled(label string) (rows []record) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, r := range d.rows {
		if r.Label == label {
			rows = append(rows, r)
		}
	}
	return rows
}

func (d *database) Delivery() connector.Delivery          { return connector.ExactlyOnce }
func (d *database) CommittableCodec() codec.Codec[string] { return codec.JSON[string]() }

func (d *database) NewWriter(ctx connector.SinkContext) (connector.Writer[record, string], error) {
	return &session{database: d, transaction: transaction{attempt: ctx.Attempt()}}, nil
}

func (d *database) NewCommitter(ctx connector.CommitterContext) (connector.Committer[string], error) {
	return &session{database: d, transaction: transaction{attempt: ctx.Attempt()}}, nil
}

// session is a writer or a committer.
type session struct {
	database *database
	transaction
}

func (s *session) Write(vals []record, _ []int64) error {
	s.rows = append(s.rows, vals...)
	return nil
}

func (s *session) PreCommit(int64) ([]string, error) {
	if len(s.rows) == 0 {
		return nil, nil
	}
	d, id := s.database, rand.Text()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.open[id], s.rows = s.transaction, nil
	return []string{id}, nil
}

func (s *session) Commit(_ context.Context, ids []string) (err error) {
	d := s.database
	d.mu.Lock()
	defer d.mu.Unlock()
	for i, id := range ids {
		if t, ok := d.open[id]; ok {
			d.rows, d.committed[id] = append(d.rows, t.rows...), true
			delete(d.open, id)
		} else if !d.committed[id] {
			err = errors.Join(err, &connector.CommitError{Index: i, Err: connector.ErrTransactionLost})
		}
	}
	return err
}

func (s *session) Sweep(_ context.Context, stillNewest func() error) error {
	d := s.database
	d.mu.Lock()
	defer d.mu.Unlock()
	err := stillNewest()
	if err == nil {
		maps.DeleteFunc(d.open, func(_ string, t transaction) bool { return t.attempt < s.attempt })
	}
	return err
}

func (s *session) Flush(context.Context) error { return nil }
func (s *session) Committed(int64) error       { return nil }
func (s *session) Close() error                { return nil }
