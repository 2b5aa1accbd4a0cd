package registry

import (
	"context"
	"errors"
	"fmt"
	"math"
	"path"
	"slices"

	"github.com/twmb/franz-go/pkg/sr"
)

// Option is an option of the codecs of this package and of package protoschema.
type Option func(*config)

type config struct {
	subject string
	schema  string
	lookup  bool
	latest  bool
	id      *int
	// record is the name of the record that is written, or "".
	record string
	// perRecord is true if the subject is subjectPrefix and the name of the record; see forRecord.
	perRecord     bool
	subjectPrefix string
	skipsUnknown  bool
	// accepted is nil without AcceptRecords. The pointer keeps config comparable, which is part of the API of Option.
	accepted *[]string
}

// acceptedNames returns the patterns of AcceptRecords, or nil.
func (c config) acceptedNames() []string {
	if c.accepted == nil {
		return nil
	}
	return *c.accepted
}

// Subject sets the subject of the schema that values are written with, usually TOPIC-value as in Confluent's
// TopicNameStrategy. A codec without a subject, a strategy for subjects or [UseID] can only decode.
func Subject(name string) Option { return func(c *config) { c.subject = name } }

// RecordNameStrategy replaces [Subject]: the subject is the full name of the record, such as bank.Deposited. Each type
// then evolves by itself, and has the same versions in all topics.
func RecordNameStrategy() Option { return func(c *config) { c.perRecord, c.subjectPrefix = true, "" } }

// TopicRecordNameStrategy is like [RecordNameStrategy], but the subject begins with the topic, as in
// accounts-bank.Deposited. The topic must not be empty.
func TopicRecordNameStrategy(topic string) Option {
	return func(c *config) { c.perRecord, c.subjectPrefix = true, topic+"-" }
}

// RecordName sets the full name of the record that [Avro] infers, such as com.example.Order, or the title of the schema
// that [JSON] infers. The default is the name of the Go type, so without the option, renaming that type changes the
// schema. Nested Avro records get the same namespace. If the Avro schema is not inferred, it must be that record, or
// a union in which the name selects the branch. The option does not affect reading; see [AcceptRecords].
func RecordName(name string) Option { return func(c *config) { c.record = name } }

// AcceptRecords names the records that [Avro] or [JSON] reads, such as the old and the new name of a renamed record. A
// record with another name ends the job. A name without a dot matches in any namespace. A name may be a pattern of
// path.Match, so "*" accepts every record. Without the option, a codec of a struct accepts the name of its first record.
func AcceptRecords(name string, others ...string) Option {
	return func(c *config) { c.accepted = new(slices.Concat(c.acceptedNames(), []string{name}, others)) }
}

var errNamesOwnRecords = errors.New("registry.AcceptRecords is only for registry.Avro and registry.JSON; " +
	"this codec takes the names of its records from its type")

// SkipUnknownTypes makes a Kafka or JetStream source skip the records for which a codec of several types, such as
// [AvroOneOf], has no field. The source counts them as unknownTypesSkipped and recordsSkipped, and neither sets them
// aside nor passes them to OnUndecodable. Decode still returns an error, which a decoder of your own must return or
// wrap. The log names each such type once, and the alert for skipped records leaves these records out.
func SkipUnknownTypes() Option { return func(c *config) { c.skipsUnknown = true } }

// Schema sets the schema to write with, instead of a schema inferred from the type. For Avro, the
// type needs a field for each field of the schema. codec.Timestamp and the epoch types of codec are
// converted to the unit of a timestamp or date column; a value that is more precise than the column
// is an error. [Avro] lists the values that are rounded with a warning.
func Schema(text string) Option { return func(c *config) { c.schema = text } }

// LookUp makes the codec write only with a schema that the subject already has. By default, the
// codec registers a schema that the subject lacks.
func LookUp() Option { return func(c *config) { c.lookup = true } }

// UseLatest makes the codec write with the latest version of its [Subject], and register nothing,
// like use.latest.version in Confluent's serializers. The codec fetches the schema at its first
// write and keeps it. That write fails with connector.ErrFatal if the schema is missing, cannot hold
// a field of the type, or requires a field that the type lacks. An Avro schema requires all its
// fields of a struct, and its types are checked for each value, as with [Schema]. The option cannot
// be combined with [Schema] or [UseID].
func UseLatest() Option { return func(c *config) { c.latest = true } }

// UseID is like [UseLatest], but selects the schema by its id, like use.schema.id in Confluent's
// serializers. The id must not be negative. The codec ignores its subject.
func UseID(id int) Option { return func(c *config) { c.id = &id } }

// newConfig returns the configuration of a codec of one type.
func newConfig(opts []Option) (config, error) {
	c, err := parseOptions(opts)
	if err == nil && c.skipsUnknown {
		err = errors.New("registry.SkipUnknownTypes needs a codec of several types: " +
			"use registry.AvroOneOf, registry.JSONOneOf or protoschema.OneOf, whose struct may have a single field")
	}
	return c, err
}

func parseOptions(opts []Option) (c config, err error) {
	for _, o := range opts {
		o(&c)
	}
	for _, pattern := range c.acceptedNames() {
		if _, err := path.Match(pattern, ""); err != nil {
			return c, fmt.Errorf("registry.AcceptRecords(%q): %w", pattern, err)
		}
	}
	switch {
	case c.latest && c.id != nil, c.selectsSchema() && c.schema != "":
		err = errors.New("registry.Schema, registry.UseLatest and registry.UseID each set the schema to write with; pass only one of them")
	case c.perRecord && c.subject != "":
		err = errors.New("registry.Subject and a strategy such as registry.RecordNameStrategy each set the subject; " +
			"pass only one of them")
	case c.subjectPrefix == "-":
		err = errors.New("the topic of registry.TopicRecordNameStrategy is empty; " +
			"name it, or use registry.RecordNameStrategy")
	case c.latest && !c.writes():
		err = errors.New("registry.UseLatest needs a subject; set it with registry.Subject")
	case c.id != nil && (*c.id < 0 || *c.id > math.MaxInt32):
		err = fmt.Errorf("invalid schema id %d: registry.UseID needs an id from 0 to %d", *c.id, math.MaxInt32)
	}
	return c, err
}

// selectsSchema reports whether the schema to write with comes from the registry.
func (c *config) selectsSchema() bool { return c.latest || c.id != nil }

func (c *config) writes() bool { return c.subject != "" || c.perRecord || c.id != nil }

// infersSchema reports whether the schema to write with comes from the Go type.
func (c *config) infersSchema() bool { return c.writes() && !c.selectsSchema() && c.schema == "" }

// forRecord returns a copy of c with the subject that its strategy gives a record.
func (c *config) forRecord(name string) config {
	own := *c
	if c.perRecord {
		own.subject = c.subjectPrefix + name
	}
	return own
}

var errNoRecordName = errors.New("the strategy for subjects needs the name of a record; " +
	"set it with registry.RecordName")

// selectedSchema fetches the schema of UseLatest or UseID. Its errors wrap codec.ErrUnavailable.
func (r *Registry) selectedSchema(ctx context.Context, c config, want sr.SchemaType) (s sr.SubjectSchema, err error) {
	if c.latest {
		if s, err = r.client.SchemaByVersion(ctx, c.subject, -1); err != nil {
			return s, r.failedWithoutRecord("get the latest version of subject "+c.subject, err, "register a schema, or leave out registry.UseLatest")
		}
	} else {
		s.ID = *c.id
		if s.Schema, err = r.client.SchemaByID(ctx, s.ID); err != nil {
			return s, r.failedWithoutRecord(fmt.Sprintf("get schema %d", s.ID), err, "check the id in registry.UseID")
		}
	}
	if s.Type != want {
		return s, r.cannotWrite(s.ID, fmt.Errorf("it is of type %v, not %v", s.Type, want))
	}
	return s, nil
}

// cannotWrite returns the fatal error for a selected schema that does not match the codec.
func (r *Registry) cannotWrite(id int, cause error) error {
	return r.refused(r.describeRequest(fmt.Sprintf("cannot write with schema %d", id)), cause, "change the type, or select another schema with registry.UseID")
}
