package splitreader

import (
	"hash/fnv"
	"strconv"
)

// Model is a threading model: it decides which splits share a fetcher. A fetcher is a goroutine
// with its own SplitReader, and starts when it gets its first split. All fetchers share one queue
// and its [Capacity].
type Model[S any] struct {
	name func(S) string
	// keep is true if a fetcher keeps running when it has no splits left.
	keep bool
}

// OneFetcher returns the model with one fetcher for all splits. Use it if the client reads many
// splits at once, as Kafka's does, or if one client is enough.
//
//go:noinline
func OneFetcher[S any]() Model[S] {
	return Model[S]{name: func(S) string { return "" }, keep: true}
}

// FetcherPerSplit returns the model with one fetcher per split, which ends with its split. Use it
// if the client blocks on one split at a time.
func FetcherPerSplit[S interface{ SplitID() string }]() Model[S] {
	return Model[S]{name: S.SplitID}
}

// FetcherPool returns the model with up to n fetchers, to which splits are assigned by the hash of
// their id. A value of n below 1 means 1.
func FetcherPool[S interface{ SplitID() string }](n int) Model[S] {
	n = max(1, n)
	return Model[S]{keep: true, name: func(s S) string {
		h := fnv.New32a()
		_, _ = h.Write([]byte(s.SplitID()))
		return strconv.Itoa(int(h.Sum32() % uint32(n)))
	}}
}

// FetcherBy returns a custom model in which splits with the same name share a fetcher. The fetcher
// ends when it has no splits left. For example, name can return a split's server, so that the
// splits of one server share a connection.
func FetcherBy[S any](name func(S) string) Model[S] { return Model[S]{name: name} }
