// Package filesink writes records exactly once to files in a local directory, an object storage or
// HDFS:
//
//	stream.To(visits, "archive", filesink.New(filesink.Local("/data/visits"), filesink.JSONLines[Visit](),
//		filesink.FolderByTime("day=2006-01-02"), filesink.Compressed(filesink.Gzip)))
//
// A file appears under its final name when the checkpoint that covers its last record is complete,
// and never changes afterwards. Until then its data is staged in the folder _weir of the
// destination. docs/connectors/file-sink.md is the manual, and docs/internals/format/file-sink.md specifies the staging
// folder and the commit protocol.
package filesink

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/contract/ability"
	"github.com/weirstream/weir/internal/eventtime/timestamps"
)

// Sink writes records of type T to files. It implements [connector.Sink].
type Sink[T any] struct {
	abilities
	config
	format Format[T]
	folder func(T) string
	key    func(T) string
}

type abilities = ability.Declaration

// New returns a sink that writes files of a format to a destination. Several sinks and jobs may
// share a destination. An invalid argument is an error of the job's build.
func New[T any](to Destination, format Format[T], opts ...Option) *Sink[T] {
	s := &Sink[T]{config: newConfig(to, opts), format: format}
	private := ability.Private{UsesWatermarks: s.marks, RecordUse: ability.OnlyReads}
	if s.layout != "" && s.deadLetters == nil {
		private.Timestamps = timestamps.Required
	}
	if format == nil {
		s.invalid("the format is nil; pass filesink.JSONLines[T](), for example")
	} else {
		s.setFormat(format.Extension(), format.Appendable())
		if encoder, err := format.NewEncoder(io.Discard); err != nil {
			s.invalid("%w", err)
		} else if err := encoder.Close(); err != nil {
			s.invalid("%w", err)
		}
	}
	private.Invalid = s.err
	s.abilities = ability.Declare(s, private)
	return s
}

// WithFolder returns a copy of the sink that writes each record to the folder that the function
// returns, such as "country=de" or "eu/de". The empty string is the destination itself. With
// [FolderByTime], the folder of the event time is below this folder. [HiveFolder] builds a folder
// from any value.
//
// A record is a bad record if its folder is not a relative, slash-separated path of valid UTF-8,
// contains a backslash or a control character, or has an element that is empty or begins with "."
// or "_", or if the folder is too long for the destination. Several subtasks call the function
// concurrently.
func (s *Sink[T]) WithFolder(folder func(T) string) *Sink[T] {
	changed := *s
	changed.folder = folder
	return &changed
}

// WithKey returns a copy of the sink whose errors and dead letters identify a record by the result
// of key.
func (s *Sink[T]) WithKey(key func(T) string) *Sink[T] {
	changed := *s
	changed.key = key
	return &changed
}

// StagingDirs returns the absolute paths of the staging folders of the sink's [Local] destinations,
// including that of its dead letters. On Flink, a job fails at its start unless all its processes
// share these folders. A sink that wraps this sink should forward the method.
func (s *Sink[T]) StagingDirs() (dirs []string) {
	for _, d := range []*Destination{&s.to, s.deadLetters} {
		if s.err == nil && d != nil && d.scheme == nil {
			dirs = append(dirs, filepath.Join(d.name, stagingRoot))
		}
	}
	return dirs
}

// Delivery returns [connector.ExactlyOnce].
func (s *Sink[T]) Delivery() connector.Delivery { return connector.ExactlyOnce }

// CommittableCodec returns the codec that stores committables in snapshots.
func (s *Sink[T]) CommittableCodec() codec.Codec[Committable] { return committableCodec{} }

// NewWriter creates the writer of one subtask.
func (s *Sink[T]) NewWriter(ctx connector.SinkContext) (connector.Writer[T, Committable], error) {
	files, err := newFileSet(ctx, &s.config)
	if err != nil {
		return nil, err
	}
	if f, ok := s.format.(interface{ Warning() string }); ok && ctx.Subtask() == 0 && f.Warning() != "" && !s.warnedFormat.Swap(true) {
		ctx.Logger().Warn("some readers cannot open the sink's files", "reason", f.Warning())
	}
	return &writer[T]{fileSet: files, sink: s, folders: folderNamer{layout: s.layout, unit: s.layoutUnit}}, nil
}

// NewCommitter creates the committer.
func (s *Sink[T]) NewCommitter(ctx connector.CommitterContext) (connector.Committer[Committable], error) {
	return newCommitter(ctx, &s.config)
}

// invalid records a mistake in the arguments of the sink.
func (c *config) invalid(format string, args ...any) {
	c.err = errors.Join(c.err, connector.Fatal(fmt.Errorf("file sink: "+format, args...)))
}

// setFormat checks the options against the format.
func (c *config) setFormat(extension string, appendable bool) {
	if !validExtension(extension) {
		c.invalid("the extension %q of the format is invalid; it must be a dot followed by letters, digits and dots, such as \".csv\"", extension)
	}
	if c.compression != Uncompressed && strings.HasSuffix(extension, ".parquet") {
		c.invalid("readers cannot open a Parquet file that is compressed as a whole; remove filesink.Compressed and pass a compression to parquet.SinkFormat")
	}
	c.extension = extension + c.compression.extension()
	if c.err == nil {
		err := c.to.checkFinalName("", c.extension)
		if err == nil && c.deadLetters != nil {
			err = c.deadLetters.checkFinalName("", ".jsonl")
		}
		if err != nil {
			c.invalid("%w", err)
		}
	}
	if !appendable {
		c.rollAge = 0
	}
}
