// Package newer has the error for data that a newer version of Weir has stored. Such data is intact, and that
// version can read it, so a message must never advise deleting it, dropping it or starting from scratch.
package newer

import (
	"encoding/json"
	"errors"
	"fmt"
)

// Err is wrapped by the errors of this package.
var Err = errors.New("written by a newer version")

// Errorf returns an error that wraps Err and names the remedy. The arguments describe what cannot be read.
func Errorf(format string, args ...any) error {
	return fmt.Errorf("%w of Weir: %s; upgrade to read it", Err, fmt.Sprintf(format, args...))
}

// Check returns an error if the version of a stored format is above the newest version that the caller reads.
func Check[N int | uint32 | uint64](version, newest N) error {
	if version > newest {
		return Errorf("it has version %d, but this version reads up to %d", version, newest)
	}
	return nil
}

// Unmarshal decodes a JSON object whose member "version" must be from 1 to newest. It checks that member first,
// because a newer version may change the type of any other member.
func Unmarshal(data []byte, newest int, v any) error {
	var head struct{ Version int }
	if err := json.Unmarshal(data, &head); err != nil {
		return err
	}
	if head.Version < 1 {
		return fmt.Errorf("invalid version %d", head.Version)
	}
	if err := Check(head.Version, newest); err != nil {
		return err
	}
	return json.Unmarshal(data, v)
}

// OrAdvise returns err unchanged if it wraps Err. Otherwise it appends advice, which may be to discard the data.
func OrAdvise(err error, advice string) error {
	if errors.Is(err, Err) {
		return err
	}
	return fmt.Errorf("%w; %s", err, advice)
}
