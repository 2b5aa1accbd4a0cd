package jobcontext

// Reassigner makes the source that embeds it act as a connector.SplitReassigner. Unlike that method, it has no effect on
// a user's source that embeds the source in turn, whose own enumerator may not expect its splits back.
type Reassigner struct{ source any }

// ReassignerOf returns the Reassigner for a pointer to a source.
func ReassignerOf(source any) Reassigner { return Reassigner{source} }

func (r Reassigner) reassigns(source any) bool { return r.source == source }

// ReassignsSplits reports whether a restore passes the splits of a source to its enumerator.
func ReassignsSplits(source any) bool {
	switch s := source.(type) {
	case interface{ ReassignSplits() bool }:
		return s.ReassignSplits()
	case interface{ reassigns(source any) bool }:
		return s.reassigns(source)
	}
	return false
}
