package nexmark

import (
	"math/bits"
	"strconv"
)

// Half of all bids come from the hot origins.
const hotOrigins, otherOrigins = 4, 10_000

// origin is the channel and the URL of a bid.
type origin struct{ channel, url string }

// newOrigins returns the hot origins, followed by the others.
func newOrigins(r *rng) (origins []origin) {
	url := func() string {
		return "https://www.nexmark.com/" + path(r) + "/" + path(r) + "/" + path(r) + "/item.htm?query=1"
	}
	for _, name := range [hotOrigins]string{"Google", "Facebook", "Baidu", "Apple"} {
		origins = append(origins, origin{name, url()})
	}
	for i := range otherOrigins {
		u := url()
		if r.below(10) > 0 {
			reversed := int32(bits.Reverse32(uint32(i)))
			u += "&channel_id=" + strconv.Itoa(int(max(reversed, -reversed)))
		}
		origins = append(origins, origin{"channel-" + strconv.Itoa(i), u})
	}
	return origins
}

// path returns a random segment of a URL path.
func path(r *rng) string {
	part := make([]byte, minString+r.below(5-minString))
	for i := range part {
		part[i] = byte('a' + r.below(26))
		if r.below(13) == 0 {
			part[i] = '_'
		}
	}
	return string(part)
}
