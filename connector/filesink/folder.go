package filesink

import (
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/printable"
)

const (
	// maxElementBytes is the limit of common file systems for one name.
	maxElementBytes = 255
	// maxFolderBytes leaves room for the destination and the file name in a key of 1,024 bytes.
	maxFolderBytes = 700
)

var errNoEventTime = errors.New("FolderByTime needs an event time, and the record has none; give the source a watermark strategy with timestamps, or choose the folder with WithFolder")

// checkFolder returns an error unless the folder is below the destination and visible to readers.
func checkFolder(folder string) error {
	if problem := folderProblem(folder); problem != "" {
		return fmt.Errorf("the folder %s %s", printable.Excerpt(folder), problem)
	}
	return nil
}

func folderProblem(folder string) string {
	switch {
	case folder == "":
		return ""
	case len(folder) > maxFolderBytes:
		return fmt.Sprintf("is longer than %d bytes; shorten it", maxFolderBytes)
	case !utf8.ValidString(folder) || strings.ContainsFunc(folder, func(r rune) bool { return r == '\\' || unicode.IsControl(r) }):
		return "contains a backslash, a control character or invalid UTF-8; escape it, for example with filesink.HiveFolder"
	}
	for element := range strings.SplitSeq(folder, "/") {
		switch {
		case element == "":
			return "has an empty element; it must be a relative path such as \"eu/de\""
		case element[0] == '.' || element[0] == '_':
			return "has an element that begins with a dot or an underscore, which leaves the destination or is hidden from readers; add a prefix such as \"name=\""
		case len(element) > maxElementBytes:
			return fmt.Sprintf("has an element that is longer than %d bytes; shorten it", maxElementBytes)
		}
	}
	if !filepath.IsLocal(folder) {
		return "is not a valid relative path on this system; add a prefix such as \"name=\""
	}
	return ""
}

// unitOfLayout returns the longest period, in milliseconds, during which a layout gives one text.
func unitOfLayout(layout string) int64 {
	midnight := time.Unix(0, 0).UTC()
	for _, unit := range []time.Duration{24 * time.Hour, time.Hour, time.Minute, time.Second} {
		if midnight.Format(layout) == midnight.Add(unit-time.Millisecond).Format(layout) {
			return unit.Milliseconds()
		}
	}
	return 1
}

// maxUnits is the most units that a folder can span: the days of a leap year.
const maxUnits = 366

// lastOfFolder returns the last millisecond that has the folder of an event time. unit is that of unitOfLayout.
func lastOfFolder(layout string, unit, eventTime int64) int64 {
	if eventTime > math.MaxInt64-(maxUnits+1)*unit {
		return math.MaxInt64
	}
	name := func(at int64) string { return time.UnixMilli(at).UTC().Format(layout) }
	own := name(eventTime)
	end := eventTime + (unit - (eventTime%unit+unit)%unit)
	for n := 1; n < maxUnits && name(end) == own; n++ {
		end += unit
	}
	return end - 1
}

// namesOnePeriod reports whether each folder of a layout stands for one period. "2006-01" does, whereas the folders of
// "15" return every day. Parsing sets an omitted element to its lowest value, which no element of the example has.
func namesOnePeriod(layout string) bool {
	example := time.Date(2031, time.November, 23, 21, 47, 38, 765e6, time.UTC)
	start, err := time.Parse(layout, example.Format(layout))
	return err == nil && lastOfFolder(layout, unitOfLayout(layout), start.UnixMilli()) >= example.UnixMilli()
}

// folderNamer builds the folders of records without allocating.
type folderNamer struct {
	layout string
	unit   int64
	// timeFolder is the folder of the event times in [from, from+unit).
	timeFolder []byte
	from       int64
	buffer     []byte
}

// name returns the folder of a record. The result is valid until the next call.
func (n *folderNamer) name(prefix string, eventTime int64) ([]byte, error) {
	n.buffer = append(n.buffer[:0], prefix...)
	if n.layout == "" {
		return n.buffer, nil
	}
	if eventTime == connector.NoTimestamp {
		return nil, errNoEventTime
	}
	if from := eventTime - (eventTime%n.unit+n.unit)%n.unit; from != n.from || n.timeFolder == nil {
		n.from, n.timeFolder = from, time.UnixMilli(eventTime).UTC().AppendFormat(n.timeFolder[:0], n.layout)
	}
	if prefix != "" {
		n.buffer = append(n.buffer, '/')
	}
	n.buffer = append(n.buffer, n.timeFolder...)
	return n.buffer, nil
}
