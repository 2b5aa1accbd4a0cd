package jetstream

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"

	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/base/newer"
	"github.com/weirstream/weir/storage"
)

const intentVersion = 1

// intent announces in the checkpoint storage that a process is about to publish. If the stream has lost
// its marker, the intents show whether anything beyond the recorded progress may be published.
type intent struct {
	Version int `json:"version"`
	// Created identifies the stream, as in a cursor.
	Created int64 `json:"created"`
	// Base is the sequence of the marker that the first atomic batch expects, and From is its place.
	Base int64 `json:"base"`
	From place `json:"from"`
	// To is the marker at which the process will stop.
	To writeahead.Marker `json:"to"`
	// Replicated is true if the stream had replicas at the beginning of every try.
	Replicated bool `json:"replicated,omitempty"`
}

func decodeIntent(data []byte) (i intent, err error) {
	err = newer.Unmarshal(data, intentVersion, &i)
	if err == nil && (i.Base < 1 || !i.From.valid() || i.To <= i.From.Marker) {
		err = errors.New("its sequence or a marker is out of range")
	}
	return i, err
}

// intents is the directory of the intents for one key.
type intents struct {
	blobs   storage.Blobs
	dir     string
	attempt int64
	// known holds the intents that this process has read or written, by name, and own the names of the latter.
	known  map[string]intent
	own    map[string]bool
	loaded bool
}

func newIntents(blobs storage.Blobs, id string, attempt int64) *intents {
	return &intents{blobs: blobs, dir: path.Join("jetstream", id) + "/", attempt: attempt, known: map[string]intent{}, own: map[string]bool{}}
}

func (s *intents) location() string { return s.blobs.String() + "/" + s.dir }

func (s *intents) load(ctx context.Context) error {
	clear(s.known)
	err := s.blobs.List(ctx, s.dir, func(name string, _ int64) error {
		data, err := s.blobs.Get(ctx, name)
		if errors.Is(err, storage.ErrNotFound) {
			return nil
		}
		if err != nil {
			return err
		}
		if s.known[name], err = decodeIntent(data); err != nil {
			return fatalf("cannot read %s/%s: %w", s.blobs, name, newer.OrAdvise(err, "delete the file if it is corrupt"))
		}
		return nil
	})
	s.loaded = err == nil
	return err
}

func (s *intents) announce(ctx context.Context, i intent) error {
	if !s.loaded {
		if err := s.load(ctx); err != nil {
			return err
		}
	}
	i.Version = intentVersion
	name := fmt.Sprintf("%s%d-%d-a%d", s.dir, i.To, i.Base, s.attempt)
	if earlier, ok := s.known[name]; ok { // The earlier try may have left a partial batch.
		i.Replicated = i.Replicated && earlier.Replicated
	}
	s.own[name] = true
	if s.known[name] == i {
		return nil
	}
	if err := s.blobs.Put(ctx, name, func(w io.Writer) error { return json.NewEncoder(w).Encode(i) }); err != nil {
		return fmt.Errorf("record the intent to publish: %w", err)
	}
	s.known[name] = i
	return nil
}

// forget deletes the intents up to a marker. A later intent must exist. What remains is harmless, and is tried again.
func (s *intents) forget(ctx context.Context, upTo writeahead.Marker) {
	for name, i := range s.known {
		if i.To <= upTo && s.blobs.Delete(ctx, name) == nil {
			delete(s.known, name)
			delete(s.own, name)
		}
	}
}
