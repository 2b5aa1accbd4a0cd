package splitreader

import (
	"fmt"
	"log/slog"
	"runtime/debug"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/redact"
)

// DecodeTogether decodes srcs with one call of the codec and appends the values to into.Vals. The
// caller must append the times and ends.
//
// If the codec fails or panics, DecodeTogether appends nothing and returns false and no error; the
// caller should then decode the records one by one to find the bad record. It returns an error only
// if the codec is broken and returns the wrong number of values. w may be nil.
func DecodeTogether[T any](c codec.BatchDecoder[T], into *Batch[T], srcs [][]byte, w *PanicWarning) (ok bool, err error) {
	defer func() {
		if p := recover(); p != nil {
			ok, err = false, nil
			w.logOnce(c, p)
		}
	}()
	vals, err := c.DecodeBatch(into.Vals, srcs)
	if err != nil {
		return false, nil // decoding one by one reports the error
	}
	if got := len(vals) - len(into.Vals); got != len(srcs) {
		return false, fmt.Errorf("codec %T: DecodeBatch appended %d values for %d records; it must append one value per record", c, got, len(srcs))
	}
	into.Vals = vals
	return true, nil
}

// PanicWarning logs the first panic of a codec in DecodeBatch. Without the warning, the panic would
// go unnoticed if decoding the records one by one succeeds. It is not safe for concurrent use. A
// nil *PanicWarning logs nothing.
type PanicWarning struct {
	Log    *slog.Logger
	logged bool
}

func (w *PanicWarning) logOnce(c, p any) {
	if w == nil || w.logged {
		return
	}
	w.logged = true
	w.Log.Warn("DecodeBatch panicked; its records are decoded one by one, which is slower",
		"codec", fmt.Sprintf("%T", c), "panic", redact.Values(fmt.Sprint(p)), "stack", string(debug.Stack()))
}
