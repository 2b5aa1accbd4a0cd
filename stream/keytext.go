package stream

import (
	"fmt"

	"github.com/weirstream/weir/internal/printable"
)

// keyText returns a key for a message. A key is data, so its control characters are escaped.
func keyText(key any) string { return printable.Line(fmt.Sprint(key)) }
