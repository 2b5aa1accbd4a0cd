package accformat

import "errors"

// An encoded accumulator is the flat form of an accumulator with pointers. It is empty as long as it has the
// value of Init. Afterwards it is encodedTag and the value. The tag is needed because a value, such as the
// string "", may take no bytes.
const encodedTag = 1

var errEncoded = errors.New("the accumulator is not a valid encoded value")

// AppendEncoded appends the encoded accumulator that holds a value.
func AppendEncoded(dst, value []byte) []byte { return append(append(dst, encodedTag), value...) }

// CutEncoded returns the value in an encoded accumulator that is not empty.
func CutEncoded(acc []byte) (value []byte, err error) {
	if len(acc) == 0 || acc[0] != encodedTag {
		return nil, errEncoded
	}
	return acc[1:], nil
}
