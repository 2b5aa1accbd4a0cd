//go:build !linux && !darwin

package download

import "errors"

func freeSpace(string) (free int64, isMemory bool, err error) {
	return 0, false, errors.New("the free space is unknown on this operating system")
}
