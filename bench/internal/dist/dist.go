// Package dist generates record keys with uniform or skewed distributions.
package dist

// Hot maps a distribution's name to the number of records in 1,024 that are directed to the hot
// keys, which are the first 1 % of the keys.
var Hot = map[string]uint64{"uniform": 0, "hot": 922, "fixed": 1024}

// Mix64 is the finalizer of SplitMix64.
func Mix64(z uint64) uint64 {
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// Key maps a hash to a key in [0, keys). hot is a value of Hot.
func Key(hash, hot, keys uint64) int64 {
	if hash&1023 < hot {
		return int64((hash >> 10) % max(1, keys/100))
	}
	return int64(hash % keys)
}

// Scattered permutes [0, keys) so that consecutive numbers end up far apart. The multiplier is a
// prime, and keys must not be a multiple of it.
func Scattered(i, keys uint64) int64 { return int64(i * 2654435761 % keys) }

// Single names the distribution of SingleKey.
const Single = "single"

// SingleKey maps 90 % of the hashes to the key 0, and the others evenly to [0, keys).
func SingleKey(hash, keys uint64) int64 {
	cold := (921 - int64(hash>>54)) >> 63 // A branch would cost more than the uniform generator does.
	return int64(hash%keys) & cold
}
