//go:build !purego

package keygroup

import "golang.org/x/sys/cpu"

// maskedGroupsVector sets out[i] to murmur(hashes[i]) & mask for a prefix of the hashes, and returns
// the length of that prefix. out is as long as hashes, and mask is below 1<<16.
func maskedGroupsVector(hashes []uint32, mask uint32, out []uint16) int {
	n := len(hashes) &^ 7
	if n == 0 || !cpu.X86.HasAVX2 {
		return 0
	}
	maskedGroupsAVX2(&hashes[0], &out[0], n, mask)
	return n
}

// maskedGroupsAVX2 requires n to be a positive multiple of 8.
//
//go:noescape
func maskedGroupsAVX2(hashes *uint32, out *uint16, n int, mask uint32)
