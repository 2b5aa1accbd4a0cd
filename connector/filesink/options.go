package filesink

import (
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"
)

// Option configures a [Sink].
type Option func(*config)

type config struct {
	to          Destination
	deadLetters *Destination
	// extension ends the final names. It includes the extension of the compression.
	extension    string
	compression  Compression
	rollSize     int64
	rollAge      time.Duration
	maxOpenFiles int
	// layout is the argument of FolderByTime. All times within one layoutUnit of milliseconds have
	// the same folder.
	layout     string
	layoutUnit int64
	// marks is true with SuccessMarkers.
	marks bool
	// adopted holds the arguments of Adopt.
	adopted []string
	// lastCleanup is the time of the last search for stale uploads. All attempts share it.
	lastCleanup *atomic.Pointer[time.Time]
	// warnedFolder and warnedFormat are true once a writer has warned of output that is not portable.
	warnedFolder, warnedFormat *atomic.Bool
	err                        error
}

func newConfig(to Destination, opts []Option) config {
	c := config{to: to, rollSize: 128 << 20, maxOpenFiles: 64, lastCleanup: new(atomic.Pointer[time.Time])}
	c.warnedFolder, c.warnedFormat = new(atomic.Bool), new(atomic.Bool)
	for _, opt := range opts {
		opt(&c)
	}
	if err := to.validate(); err != nil {
		c.invalid("%w", err)
	}
	if c.marks && c.layout == "" {
		c.invalid("SuccessMarkers needs folders that end; add filesink.FolderByTime")
	} else if c.marks && !namesOnePeriod(c.layout) {
		c.invalid("SuccessMarkers needs folders that end, but those of the layout %q recur; "+
			"give FolderByTime all elements from the year on, as in \"2006-01-02/15\"", c.layout)
	}
	return c
}

// RollSize closes a file when it has reached this number of bytes, counted before [Compressed]
// applies. The sink checks the size after groups of records, so a file can be slightly larger. The
// default is 128 MiB.
func RollSize(bytes int64) Option {
	return func(c *config) {
		c.rollSize = bytes
		if bytes < 1 {
			c.invalid("RollSize is %d; it must be positive", bytes)
		}
	}
}

// RollAge keeps a file open across checkpoints, and closes it at the first checkpoint after it has
// reached this age in processing time. Records become visible only when their file is closed. A
// savepoint, a stop, the end of the input and a recovery close all files.
//
// The default is 0, which closes all files at every checkpoint. Formats that are not appendable,
// such as Parquet, always behave like that.
func RollAge(age time.Duration) Option {
	return func(c *config) {
		c.rollAge = age
		if age < 0 {
			c.invalid("RollAge is %s; it must not be negative", age)
		}
	}
}

// MaxOpenFiles limits the number of files that each subtask writes at the same time, which is one
// per folder. At the limit, the subtask closes the file that it has not written for the longest
// time. The default is 64.
func MaxOpenFiles(n int) Option {
	return func(c *config) {
		c.maxOpenFiles = n
		if n < 1 {
			c.invalid("MaxOpenFiles is %d; it must be positive", n)
		}
	}
}

// Compressed compresses each file as a whole and adds ".gz" or ".zst" to its name. The default is
// [Uncompressed].
func Compressed(how Compression) Option {
	return func(c *config) {
		if how < Uncompressed || how > Zstd {
			c.invalid("the compression %d is not one of Uncompressed, Gzip and Zstd", how)
			return
		}
		c.compression = how
	}
}

// FolderByTime writes each record to the folder of its event time in UTC. The layout is that of
// [time.Time.Format], for example "2006/01/02" or, in the style of Hive, "day=2006-01-02/hour=15".
// A record without an event time is a bad record.
func FolderByTime(layout string) Option {
	return func(c *config) {
		c.layout, c.layoutUnit = layout, unitOfLayout(layout)
		example := time.Date(2031, time.March, 7, 8, 9, 10, 0, time.UTC).Format(layout)
		if example == layout {
			c.invalid("the layout %q of FolderByTime has no element of a time; use a layout of package time, such as \"2006-01-02/15\"", layout)
		} else if err := checkFolder(example); err != nil {
			c.invalid("the layout %q of FolderByTime is invalid: %w", layout, err)
		}
	}
}

// SuccessMarkers writes the empty file _SUCCESS to each folder of [FolderByTime] once the watermark has passed the
// folder's end in all subtasks that are not idle, and the folder's files are committed. The end of the input and a drain
// complete all folders; a stop does not. A period without records has no folder and no marker.
//
// A record that arrives later is still written. The job logs a warning, and counts the record in recordsAfterMarker.
// Regardless of [RollAge], a checkpoint closes the files of complete folders, and those of an idle subtask.
//
// The layout must have all elements from the year on, so that no folder recurs. A marker covers only the files of this
// sink. The sink remembers unmarked folders in the destination, under the job's name and the sink's id, so two jobs
// that share a destination must differ in one of these. A job that gains the option, another name or another sink id
// marks the folders to which it writes from then on. It leaves the others alone, because they may belong to another
// job.
func SuccessMarkers() Option { return func(c *config) { c.marks = true } }

// DeadLetters writes bad records to another destination instead of failing the job. Each bad record
// becomes a JSON line with the members reason, key, event_time and record. These files are closed
// at every checkpoint and committed exactly once, like the sink's other files.
//
// A directory inside the sink's destination must be hidden from readers by an element that begins
// with "_" or ".", such as "_rejected".
func DeadLetters(to Destination) Option {
	return func(c *config) {
		c.deadLetters = &to
		if err := to.validate(); err != nil {
			c.invalid("DeadLetters: %w", err)
		} else if c.to.name != "" && isVisibleIn(to.name, c.to.name) {
			c.invalid("the dead letters would be mixed with the records in %s; pass DeadLetters a directory outside the destination, or a folder such as _rejected", c.to)
		}
	}
}

// isVisibleIn reports whether readers of the directory outer also read the directory inner.
func isVisibleIn(inner, outer string) bool {
	withSlash := func(dir string) string { return strings.TrimRight(filepath.ToSlash(dir), "/") + "/" }
	below, nested := strings.CutPrefix(withSlash(inner), withSlash(outer))
	return nested && !strings.Contains("/"+below, "/_") && !strings.Contains("/"+below, "/.")
}

// Adopt takes over what another job has staged in the destination under this sink's id. The sink's
// warning about open files of another job names that job's lineage. At each start, the sink finishes
// these files at their committed lengths and deletes all other staged data of the lineage.
//
// The other job must have ended and must never run again, because it would miss its staged data.
// The option may be given several times, and may be removed after one successful start.
func Adopt(lineage string) Option {
	return func(c *config) {
		c.adopted = append(c.adopted, lineage)
		if lineage == "" {
			c.invalid("the lineage of Adopt is empty; pass the lineage that the sink's warning names")
		}
	}
}

func validExtension(extension string) bool {
	rest, dot := strings.CutPrefix(extension, ".")
	return dot && rest != "" && len(rest) <= 64 && !strings.HasSuffix(rest, ".") &&
		!strings.ContainsFunc(rest, func(r rune) bool { return r != '.' && !isAlphanumeric(r) })
}

func isAlphanumeric(r rune) bool {
	return '0' <= r && r <= '9' || 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z'
}
