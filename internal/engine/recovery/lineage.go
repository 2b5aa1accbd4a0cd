package recovery

import (
	"crypto/rand"
	"encoding/hex"
)

// All lineages of a ledger begin like the first one, which is the ledger's id. A destination stores only the lineage of a
// commit, and an outdated directory can thus recognize the lineages that the job has begun since.
const (
	lineageDigits = 16
	ledgerDigits  = 8
)

func newLineage() string {
	var id [lineageDigits / 2]byte
	rand.Read(id[:]) // never fails
	return hex.EncodeToString(id[:])
}

// withinLedger gives a random lineage the beginning of a ledger's id, which is empty for a new ledger.
func withinLedger(lineage, ledger string) string {
	if len(lineage) != lineageDigits || len(ledger) != lineageDigits {
		return lineage
	}
	return ledger[:ledgerDigits] + lineage[ledgerDigits:]
}

// sharesLedger reports whether a lineage has begun in the ledger with an id, or in a copy of that ledger.
func sharesLedger(lineage, ledger string) bool {
	return len(lineage) == lineageDigits && len(ledger) == lineageDigits && lineage[:ledgerDigits] == ledger[:ledgerDigits]
}
