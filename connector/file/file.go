// Package file provides a source that reads files as lines, CSV, JSON lines or a custom [Format].
// Files may be compressed, and may be stored in the local file system, an object storage, HDFS or a
// custom [Storage]. Subpackages read Avro and Parquet.
//
// Each file is read once and must not change while it is read. Every record is read exactly
// once, even after failures. Large files are split into ranges that several subtasks read in
// parallel. Files are assigned in the order of their paths, or of their first event times if the job
// needs the watermarks of the source. The format and the timestamp function then see the first records of a file twice.
package file

import (
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/contract/ability"
	"github.com/weirstream/weir/internal/eventtime/timestamps"
	"github.com/weirstream/weir/internal/storage/location"
)

// Files is a source that reads files. It implements [connector.Source].
type Files[T any] struct {
	abilities
	format Format[T]
	config sourceConfig
}

type abilities = ability.Declaration

// Option configures a file source.
type Option func(*sourceConfig)

type sourceConfig struct {
	storage      Storage
	targets      []target
	ignored      []string
	compression  Compression
	charset      *charset // nil: not set
	splitSize    int64
	every        time.Duration // 0: bounded
	remember     time.Duration
	quiet        time.Duration
	skipVanished bool
	reread       bool
	resumed      []string
	undecodable  func(Undecodable) error
	skip         bool
	err          error

	// completeOnArrival is true after QuietFor(0).
	completeOnArrival bool
}

const (
	defaultSplitSize = 64 << 20
	defaultRemember  = 24 * time.Hour
)

// Source returns a source that reads the files named by where, which is one of:
//
//   - a file;
//   - a directory, which is read recursively;
//   - a pattern whose elements have the syntax of [path.Match], or are "**", which matches any
//     number of directories.
//
// Directories and wildcards skip names that begin with "." or "_". A name with brackets, such as
// "report[1].log", is a pattern only if no file or directory has that name.
//
// Without [Watch] the source is bounded: it reads the files that exist when the job first starts.
// A restore with other paths is refused. If their files have changed, a finished job is refused, and any other warns.
// The formats in this package produce no timestamps; assign them with a watermark strategy. An
// invalid argument or option fails the job with a fatal error.
func Source[T any](where string, format Format[T], opts ...Option) *Files[T] {
	s := &Files[T]{format: format, config: sourceConfig{storage: Local(), splitSize: defaultSplitSize, remember: defaultRemember}}
	// A restore returns all splits to the enumerator, which then knows how far each file was read.
	private := ability.Private{ReassignSplits: true}
	if f, ok := format.(timestamps.Format); ok {
		private.Timestamps = f.Timestamps()
	}
	Paths(where)(&s.config)
	for _, opt := range opts {
		opt(&s.config)
	}
	private.Warnings = s.config.unusedOptions()
	if f, ok := format.(interface{ unusedOptions() []string }); ok {
		private.Warnings = append(private.Warnings, f.unusedOptions()...)
	}
	switch c := &s.config; {
	case c.err != nil:
	case c.namesURL():
		c.err = invalid("file source: the path must not be a URL; pass the URL to file.Remote and a path relative to it to file.Source, as in " +
			`file.Source("logs/*.gz", file.Lines(), file.In(file.Remote(s3.Storage(), "s3://bucket")))`)
	case format == nil:
		c.err = invalid("file source: the format is nil; pass file.Lines(), for example")
	}
	private.Invalid = s.config.err
	s.abilities = ability.Declare(s, private)
	return s
}

// namesURL reports whether a target is a URL although the storage does not accept URLs as paths.
func (c *sourceConfig) namesURL() bool {
	switch c.storage.(type) {
	case local, *remoteStorage:
		return slices.ContainsFunc(c.targets, func(t target) bool { return location.IsURL(t.where) })
	}
	return false
}

func (c *sourceConfig) isRemote() bool {
	_, is := c.storage.(*remoteStorage)
	return is
}

func (c *sourceConfig) fail(message string) {
	if c.err == nil {
		c.err = invalid("file source: " + message)
	}
}

// Paths adds more files, directories and patterns to read. A file that matches several of them is
// read once.
func Paths(where ...string) Option {
	return func(c *sourceConfig) {
		for _, w := range where {
			t, err := newTarget(w)
			if err != nil && c.err == nil {
				c.err = err
			}
			c.targets = append(c.targets, t)
		}
	}
}

// In sets the storage that holds the files, such as [Remote]. The default is [Local].
func In(s Storage) Option {
	return func(c *sourceConfig) {
		if s == nil {
			c.fail("the storage passed to file.In is nil")
		}
		c.storage = s
	}
}

// Ignore skips files whose base name matches one of the patterns, which have the syntax of
// [path.Match]. For example, "*.tmp" skips files that are still being written.
func Ignore(patterns ...string) Option {
	return func(c *sourceConfig) {
		for _, p := range patterns {
			if _, err := path.Match(p, ""); err != nil {
				c.fail(fmt.Sprintf("invalid pattern %q in file.Ignore: %v", p, err))
			}
		}
		c.ignored = append(c.ignored, patterns...)
	}
}

// Watch makes the source unbounded: it scans for new files at the given interval, which must be
// positive, and reads each new file once it has stopped growing, whatever its age. A scan that finds new files checks them
// again after a second, or after the interval if that is shorter. [QuietFor] waits for writers that pause for longer.
//
// The source also reads each file for a digest of its content. A file that is only touched, uploaded again or renamed is
// not read twice. If the content of a finished file changes, the job ends with a [ChangedError], unless [RereadChanged] is set.
//
// Event time passes the records of a file at the next scan, and stays at the end of the files until another arrives, as
// in a quiet Kafka partition. If the watermark strategy has Idle, the source becomes idle at the first scan after that timeout.
func Watch(every time.Duration) Option {
	return func(c *sourceConfig) {
		if every <= 0 {
			c.fail(fmt.Sprintf("file.Watch(%v): the interval must be positive", every))
		}
		c.every = every
	}
}

// Remember sets how long a source with [Watch] remembers a file that is no longer listed. After that, a file with the same
// path is a new file. A listed file is always remembered. d must be positive. The default is 24 h.
func Remember(d time.Duration) Option {
	return func(c *sourceConfig) {
		if d <= 0 {
			c.fail(fmt.Sprintf("file.Remember(%v): the duration must be positive", d))
		}
		c.remember = d
	}
}

// QuietFor reads a file only if it has not been modified for d, by the clock of this machine. A
// source with [Watch] waits for newer files, and a bounded source skips them. While a source with Watch waits for a file,
// event time stays before the file's first record.
//
// QuietFor(0) declares that files are complete when they appear, for example because they are renamed into place. A source
// with Watch then reads them without checking whether they grow, which saves up to a second.
func QuietFor(d time.Duration) Option {
	return func(c *sourceConfig) { c.quiet, c.completeOnArrival = max(0, d), d <= 0 }
}

// SplitSize sets the maximum size in bytes of the ranges into which large files are split. Only
// uncompressed files in a splittable format are split. Zero or less disables splitting. The default
// is 64 MiB.
func SplitSize(bytes int64) Option {
	return func(c *sourceConfig) { c.splitSize = max(0, bytes) }
}

// Compressed sets the compression of all files. The default is [BySuffix].
func Compressed(how Compression) Option {
	return func(c *sourceConfig) {
		if how < BySuffix || how >= unknown {
			c.fail(fmt.Sprintf("file.Compressed(%d): unknown compression", how))
			return
		}
		c.compression = how
	}
}

// SkipVanished skips the rest of a file that no longer exists when it is read, and counts the file
// in "filesVanished". By default such a file fails the job.
func SkipVanished() Option { return func(c *sourceConfig) { c.skipVanished = true } }

// RereadChanged reads a file from its beginning whenever it has changed, as for an export that is replaced under one name.
// A file that is appended to is also read again in full. With [Watch], this applies to each remembered file whose content
// has changed. Otherwise it applies to each unfinished file whose size or modification time has changed.
//
// If a file changes before it is completely read, the job restarts if necessary, warns, and drops the
// rest of the old content. The records that it has already emitted stay, so they may repeat.
// [ResumeChanged] repeats none.
func RereadChanged() Option { return func(c *sourceConfig) { c.reread = true } }

// ResumeChanged lets a job that starts from a snapshot continue corrected files at their stored
// positions, with a warning. Each name is a path as a [ChangedError] gives it, or only its last element.
// The option takes precedence over [RereadChanged], and has no effect on a file that is unchanged,
// unread or finished.
//
// Use it only if all records that were read are unchanged and at the same positions, as when a cut-off
// upload is repeated, or a record after the positions is corrected. The source cannot check that.
func ResumeChanged(names ...string) Option {
	return func(c *sourceConfig) {
		if len(names) == 0 {
			c.fail("file.ResumeChanged needs the name of the corrected file")
		}
		c.resumed = append(c.resumed, names...)
	}
}

// SkipUndecodable skips records that cannot be decoded, and counts them in "recordsUndecodable". By
// default such a record fails the job with an [UndecodableError].
func SkipUndecodable() Option { return func(c *sourceConfig) { c.skip = true } }

// Undecodable is a record that could not be decoded.
type Undecodable struct {
	// Path, Position and Line locate the record, as in UndecodableError.
	Path     string
	Position int64
	Line     int64
	// Raw holds the record's bytes, as far as the format can provide them.
	Raw []byte
	// Err is the decoder's error.
	Err error
}

// OnUndecodable calls fn for each record that cannot be decoded, then skips the record and counts
// it in "recordsUndecodable". An error from fn fails the job. Subtasks call fn concurrently, each
// from one goroutine. After a failure, fn may be called again for the same record.
func OnUndecodable(fn func(Undecodable) error) Option {
	return func(c *sourceConfig) { c.undecodable = fn }
}

// ignores reports whether a file matches a pattern passed to Ignore.
func (c *sourceConfig) ignores(file string) bool {
	name := path.Base(filepath.ToSlash(file))
	for _, p := range c.ignored {
		if ok, err := path.Match(p, name); ok && err == nil {
			return true
		}
	}
	return false
}

// resumes reports whether a file was passed to ResumeChanged.
func (c *sourceConfig) resumes(file string) bool {
	return slices.Contains(c.resumed, file) || slices.Contains(c.resumed, path.Base(filepath.ToSlash(file)))
}

// where returns the list of targets, for messages.
func (c *sourceConfig) where() string {
	names := make([]string, len(c.targets))
	for i, t := range c.targets {
		names[i] = t.where
	}
	return strings.Join(names, ", ")
}

// withStorage appends the name of the storage to where, if the storage has a name.
func (c *sourceConfig) withStorage(where string) string {
	if s, ok := c.storage.(fmt.Stringer); ok {
		return where + " in " + s.String()
	}
	return where
}

// Bounded reports whether the source is finite, which is true unless [Watch] is set.
func (s *Files[T]) Bounded() bool { return s.config.every <= 0 }

// SplitCodec returns the codec of splits.
func (s *Files[T]) SplitCodec() codec.Codec[Split] { return splitCodec{} }

// EnumeratorCodec returns the codec of the enumerator's state.
func (s *Files[T]) EnumeratorCodec() codec.Codec[Enumeration] { return inputCodec{config: &s.config} }

// NewEnumerator creates the enumerator. It returns a fatal error if the configuration is invalid.
func (s *Files[T]) NewEnumerator(ctx connector.EnumeratorContext[Split], restored *Enumeration) (connector.Enumerator[Split, Enumeration], error) {
	if s.config.err != nil {
		return nil, s.config.err
	}
	e, err := newEnumerator(ctx, &s.config, s.format.Splittable(), restored)
	if err != nil {
		return nil, err
	}
	if err := e.checkPaths(); err != nil {
		return nil, errors.Join(err, e.release())
	}
	e.orderBy(s.format, reflect.TypeFor[T](), previewOf(s.format), restored)
	return e, nil
}

// NewReader creates the reader of one subtask. It returns a fatal error if the configuration is
// invalid.
func (s *Files[T]) NewReader(ctx connector.ReaderContext) (connector.Reader[T, Split], error) {
	if s.config.err != nil {
		return nil, s.config.err
	}
	return newReader(ctx, &s.config, s.format), nil
}
