//go:build !amd64 || purego

package keygroup

// maskedGroupsVector handles no hashes on this platform.
func maskedGroupsVector([]uint32, uint32, []uint16) int { return 0 }
