package logical

import (
	"context"
	"errors"
	"fmt"
	"math"
	"reflect"
	"sync"
	"unsafe"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/connector/postgres/internal/client"
	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/internal/state/memory"
)

const (
	// A value is in the driver's buffer, in its field, in the encoder's buffer and in the state at once.
	valueCopies = 4
	// A message is held once, but it may have the old and the new row, and columns that the job does not read.
	messageCopies = 2
	// The source takes care not to keep a text above largeText bytes.
	largeText = 1 << 20
)

var errLargeValue = errors.New("the value cannot fit in memory")

// memoryLimit is the memory of the process in bytes, which bounds the size of values and messages.
type memoryLimit int64

var processMemory = sync.OnceValue(memory.Limit)

func memoryOf(ctx context.Context) memoryLimit {
	for _, bytes := range [...]int64{jobcontext.From(ctx).Memory, processMemory()} {
		if bytes > 0 {
			return memoryLimit(bytes)
		}
	}
	return math.MaxInt64
}

func (m memoryLimit) value() int   { return int(min(m/valueCopies, math.MaxInt32)) }
func (m memoryLimit) message() int { return int(min(m/messageCopies, math.MaxInt32)) }

func (m memoryLimit) refuseValue(size int) error {
	return fmt.Errorf("%w: it has %s, and the limit is %s, which is 1/%d of the process's memory; give the process more memory, or remove the field",
		errLargeValue, humanize.BinarySize(int64(size)), humanize.BinarySize(int64(m.value())), valueCopies)
}

// limitValues makes a value that cannot fit in memory a bad value, before anything copies it.
func (d *rowDecoder) limitValues(m memoryLimit) {
	for i, f := range d.fields {
		if f.typ.Kind() <= reflect.Complex128 {
			continue
		}
		width, limit := 1, m.value()
		if f.column.Type.OID == pgtype.ByteaOID {
			width = 2 // The text is hexadecimal.
		}
		d.fields[i].parse = func(text []byte, p unsafe.Pointer) error {
			if len(text) > largeText {
				if len(text)/width > limit {
					return m.refuseValue(len(text) / width)
				}
				d.edits = d.table.newEdits() // The unused edits of a slab would keep the value alive.
			}
			return f.parse(text, p)
		}
	}
}

// keptText returns the text of a value for a bad record. It shortens a value that may not fit in memory again.
func keptText(text []byte, cause error) string {
	if errors.Is(cause, errLargeValue) && len(text) > largeText {
		return printable.Excerpt(text)
	}
	return string(text)
}

// explainLargeMessage makes the error fatal with which the driver refuses a message after its header.
func explainLargeMessage(err error) error {
	large, ok := errors.AsType[*pgproto3.ExceededMaxBodyLenErr](err)
	if !ok {
		return err
	}
	return client.Fatalf("the server sends a row of %s, and the limit is %s, which is 1/%d of the process's memory; give the process more memory, "+
		"or make the row smaller and take a new snapshot with postgres.snapshot",
		humanize.BinarySize(int64(large.ActualBodyLen)), humanize.BinarySize(int64(large.MaxExpectedBodyLen)), messageCopies)
}
