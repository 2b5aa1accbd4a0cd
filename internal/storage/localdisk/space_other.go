//go:build !linux && !darwin

package localdisk

import "errors"

// SpaceOf always fails on this operating system.
func SpaceOf(string) (Space, error) {
	return Space{}, errors.New("the free space is unknown on this operating system")
}
