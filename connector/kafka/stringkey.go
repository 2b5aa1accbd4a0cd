package kafka

import "unsafe"

// StringKey adapts a function that returns a string to a key function for KeyedSink. The key is the
// bytes of the string. Unlike []byte(s), StringKey does not copy them.
func StringKey[T any](key func(T) string) func(T) []byte {
	return func(v T) []byte {
		s := key(v)
		if s == "" {
			return []byte{} // nil would be no key
		}
		return unsafe.Slice(unsafe.StringData(s), len(s))
	}
}
