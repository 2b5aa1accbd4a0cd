//go:build long

package agg

const (
	OffStores  = offStores
	MaxValues  = maxValues
	BinsHeader = binsHeader
)

var RankingKind = rankingKind

func Bins(accuracy float64) int { return int(newScale(accuracy).bins) }
