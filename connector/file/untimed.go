package file

import "github.com/weirstream/weir/internal/eventtime/timestamps"

// Timestamps implements timestamps.Format.
func (lines) Timestamps() timestamps.Use { return timestamps.AbsentOrEmpty }

// Timestamps implements timestamps.Format.
func (decodedLines[T]) Timestamps() timestamps.Use { return timestamps.AbsentOrEmpty }

// Timestamps implements timestamps.Format.
func (csvFormat[T]) Timestamps() timestamps.Use { return timestamps.AbsentOrEmpty }
