package entry

import "errors"

// ErrDecode begins the errors about a stored value that cannot be decoded. The record that reads the
// value is not their cause.
var ErrDecode = errors.New("state: decode")
