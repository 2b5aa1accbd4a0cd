package jetstream

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go"
	natsjs "github.com/nats-io/nats.go/jetstream"

	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/base/newer"
)

const (
	markerHeader  = "Weir-Marker"
	markerToken   = "_weir"
	markerVersion = 1
)

// place says how far the log is published: up to a marker, and then Records more records of a checkpoint.
// A writeahead.Batch may need many atomic batches.
type place struct {
	Marker     writeahead.Marker `json:"marker"`
	Checkpoint int64             `json:"checkpoint,omitempty"`
	Records    int64             `json:"records,omitempty"`
}

func (p place) valid() bool { return p.Marker >= 0 && p.Checkpoint >= 0 && p.Records >= 0 }

// markerValue is the value of the header of a marker; see docs/internals/format/jetstream.md.
type markerValue struct {
	Version int `json:"version"`
	// Place is nil in an anchor, which only gives the next batch a sequence to expect.
	Place *place `json:"place,omitempty"`
	// Author is nil in an anchor, and in the markers of a bounded job.
	Author *author `json:"author,omitempty"`
}

func encodeMarker(v markerValue) string {
	v.Version = markerVersion
	data, _ := json.Marshal(v) // Numbers and strings always have an encoding.
	return string(data)
}

func decodeMarker(text string) (v markerValue, _ error) {
	switch err := newer.Unmarshal([]byte(text), markerVersion, &v); {
	case err != nil:
		return markerValue{}, err
	case v.Place != nil && !v.Place.valid():
		return markerValue{}, errors.New("it has a negative number")
	}
	return v, nil
}

// markerMessage returns a marker that the stream stores only if its subject was last used at the sequence expected.
func markerMessage(stream, subject string, expected int64, v markerValue) *nats.Msg {
	return &nats.Msg{Subject: subject, Header: nats.Header{
		markerHeader:                     {encodeMarker(v)},
		natsjs.ExpectedStreamHeader:      {stream},
		natsjs.ExpectedLastSubjSeqHeader: {strconv.FormatInt(expected, 10)},
	}}
}

// replacesMarker reports whether the server has left a message in place of an expired marker, as it does in a
// stream with subject_delete_marker_ttl. Such a message serves as an anchor.
func replacesMarker(subject string, h nats.Header) bool {
	return h[natsjs.MarkerReasonHeader] != nil && strings.Contains(subject, markerToken)
}

// markerID returns a subject token that identifies a key.
func markerID(key writeahead.Key) string {
	sum := sha256.Sum256([]byte(key.String()))
	return hex.EncodeToString(sum[:12])
}

// markerSubjects returns the subjects at which a stream can store the markers of an id, the preferred one first.
func markerSubjects(streamSubjects []string, id string) (subjects []string) {
	for _, pattern := range streamSubjects {
		tokens := strings.Split(pattern, ".")
		for i, token := range tokens {
			switch token {
			case "*":
				tokens[i] = markerToken + "_" + id
			case ">":
				tokens[i] = markerToken + "." + id
			}
		}
		switch subject := strings.Join(tokens, "."); {
		case subject == pattern:
		case tokens[0] == markerToken:
			subjects = slices.Insert(subjects, 0, subject)
		default:
			subjects = append(subjects, subject)
		}
	}
	return subjects
}
