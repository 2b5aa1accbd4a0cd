package kafka

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/segmentlog"
	"github.com/weirstream/weir/internal/base/newer"
	"github.com/weirstream/weir/storage"
)

const (
	// notesDir is the folder of the notes in the sink's storage.
	notesDir    = "hanging/"
	noteVersion = 1
)

// hangingNote records that a transaction which may be committed was still open in some partitions; see hangingCheck.
// If the records there are aborted later, the transaction is committed only in part, and its marker is wrong either
// for them or for the others. The brokers keep no trace of that, so the note must be stored first.
type hangingNote struct {
	Version int `json:"version"`
	// Transaction is the transactional id, for operators.
	Transaction string `json:"transaction"`
	// Partitions lists the partitions as "topic[partition]".
	Partitions []string `json:"partitions"`
}

func decodeNote(data []byte) (note hangingNote, err error) {
	err = newer.Unmarshal(data, noteVersion, &note)
	return note, err
}

// hangingNotes stores the notes of a sink. Only read and delete are safe for concurrent use.
type hangingNotes struct {
	blobs storage.Blobs
	// stored holds the transactions that have received a note since the last deleteStored.
	stored []Transaction
}

func noteName(t Transaction) string {
	log := &t.copy.log
	return fmt.Sprintf("%s%s-%d-%d", notesDir, segmentlog.AttemptName(log.Lineage, log.Attempt), log.Subtask, log.Checkpoint)
}

// store does nothing for a transaction without a copy, whose marker nothing relies on.
func (n *hangingNotes) store(ctx context.Context, t Transaction, open kadm.TopicsSet) error {
	if !t.HasCopy() {
		return nil
	}
	note := hangingNote{Version: noteVersion, Transaction: t.ID, Partitions: partitionNames(open)}
	n.stored = append(n.stored, t)
	err := segmentlog.RetryStorage(ctx, "noting a hanging Kafka transaction", func() error {
		return n.blobs.Put(ctx, noteName(t), func(w io.Writer) error { return json.NewEncoder(w).Encode(note) })
	})
	if err != nil {
		return fmt.Errorf("kafka sink: note the hanging transaction %s: %w", t.ID, err)
	}
	return nil
}

// read returns nil if the transaction has no note.
func (n *hangingNotes) read(ctx context.Context, t Transaction) (*hangingNote, error) {
	data, err := n.blobs.Get(ctx, noteName(t))
	if errors.Is(err, storage.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("kafka sink: read the note of transaction %s: %w", t.ID, err)
	}
	note, err := decodeNote(data)
	if err != nil {
		err = newer.OrAdvise(err, "the transaction may be committed only in part; compare its partitions with the marker, and delete the file")
		return nil, connector.Fatal(fmt.Errorf("kafka sink: cannot read %s: %w", segmentlog.Location(n.blobs, noteName(t)), err))
	}
	return &note, nil
}

func (n *hangingNotes) delete(ctx context.Context, t Transaction) error {
	return n.blobs.Delete(ctx, noteName(t))
}

// deleteStored deletes the notes that store has written. The sweep deletes those of earlier attempts.
func (n *hangingNotes) deleteStored(ctx context.Context) error {
	var errs []error
	for _, t := range n.stored {
		errs = append(errs, n.delete(ctx, t))
	}
	n.stored = nil
	return errors.Join(errs...)
}
