package parquet

import (
	"reflect"
	"sync"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/anycodec"
)

// jsonDecoders maps a reflect.Type to its anycodec.Decoder.
var jsonDecoders sync.Map

// fromJSON is the converter of JSON text.
func fromJSON(dst reflect.Value, v []byte) error {
	t := dst.Type()
	decoder, ok := jsonDecoders.Load(t)
	if !ok {
		decoder, _ = jsonDecoders.LoadOrStore(t, anycodec.JSONColumn(t))
	}
	dst.SetZero()
	if err := decoder.(anycodec.Decoder)(v, erased.RefOf(dst.Addr())); err != nil {
		return unfit(v, t, err)
	}
	return nil
}
