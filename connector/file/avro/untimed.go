package avro

import "github.com/weirstream/weir/internal/eventtime/timestamps"

// Timestamps implements timestamps.Format.
func (format[T]) Timestamps() timestamps.Use { return timestamps.AbsentOrEmpty }
