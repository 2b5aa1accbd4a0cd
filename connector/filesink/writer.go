package filesink

import (
	"fmt"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/badrecord"
)

// writer encodes the records of one subtask. Its fileSet implements the other methods of
// connector.Writer.
type writer[T any] struct {
	*fileSet
	sink    *Sink[T]
	folders folderNamer
}

// Write implements connector.Writer. It passes runs of records with the same folder to the files.
func (w *writer[T]) Write(records []T, times []int64) error {
	if w.sink.folder == nil && w.sink.layout == "" {
		if err := w.writeRun(nil, records, times); err != nil {
			return err
		}
		return w.limitMemory()
	}
	start := 0
	for i := range records {
		folder, bad := w.folderOf(&records[i], times[i])
		if bad == nil && string(folder) == string(w.runFolder) {
			continue
		}
		if err := w.writeRun(w.runFolder, records[start:i], times[start:i]); err != nil {
			return err
		}
		start, w.runFolder = i, append(w.runFolder[:0], folder...)
		if bad != nil {
			if err := w.reject(records[i:i+1], times[i:], bad); err != nil {
				return err
			}
			start++
		}
	}
	if err := w.writeRun(w.runFolder, records[start:], times[start:]); err != nil {
		return err
	}
	return w.limitMemory()
}

func (w *writer[T]) folderOf(record *T, eventTime int64) (_ []byte, err error) {
	defer badrecord.Recover(&err)
	var prefix string
	if w.sink.folder != nil {
		prefix = w.sink.folder(*record)
	}
	return w.folders.name(prefix, eventTime)
}

// writeRun writes records to one folder.
func (w *writer[T]) writeRun(folder []byte, records []T, times []int64) error {
	for len(records) > 0 {
		f := w.use(folder)
		if f == nil {
			bad := checkFolder(string(folder))
			if bad == nil {
				bad = w.config.to.checkFinalName(string(folder), w.config.extension)
			}
			if bad != nil {
				return w.reject(records, times, bad)
			}
			var err error
			if f, err = w.openIn(string(folder), times[0]); err != nil {
				return err
			}
		}
		group := records[:min(len(records), f.groupSize(w.config.rollSize))]
		n, bad := f.encoder.(Encoder[T]).Encode(group)
		if err := f.encoded(n, len(group), bad); err != nil {
			return err
		}
		if w.config.marks {
			f.state.Mark.Records += int64(n)
		}
		if bad != nil {
			if err := w.reject(records[n:n+1], times[n:], bad); err != nil {
				return err
			}
			n++
		}
		records, times = records[n:], times[n:]
		if err := w.afterEncode(f); err != nil {
			return err
		}
	}
	return nil
}

// openIn opens a file and its encoder for a record with an event time.
func (w *writer[T]) openIn(folder string, eventTime int64) (*openFile, error) {
	f, err := w.openRecordFile(folder)
	if err != nil {
		return nil, err
	}
	if w.config.marks {
		f.state.Mark.Due = lastOfFolder(w.config.layout, w.config.layoutUnit, eventTime)
	}
	if f.encoder, err = w.sink.format.NewEncoder(f); err != nil {
		return nil, fmt.Errorf("begin the file %s: %w", f.state.finalName(), err)
	}
	return f, nil
}

// reject handles bad records.
func (w *writer[T]) reject(records []T, times []int64, cause error) error {
	for i, record := range records {
		if err := w.deadLetter(connector.NewRecordError(record, times[i], w.sink.key, cause)); err != nil {
			return err
		}
	}
	return nil
}
