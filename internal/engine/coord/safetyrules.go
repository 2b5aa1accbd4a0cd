package coord

// rules is a set of disabled safety rules. Tests disable one rule at a time to show that each is
// needed. Outside tests the set is empty.
type rules uint32

const (
	// fenceRecords lets an attempt append records other than claims only while its claim is the
	// newest.
	fenceRecords rules = 1 << iota
	// supersedeByAttempt treats a snapshot as superseded, however large its id, unless the newest
	// attempt descends from it.
	supersedeByAttempt
	// followFinal resumes from the snapshot that a stopping or stopped record names.
	followFinal
	// followRestored resumes from the snapshot that the newest restored record names.
	followRestored
	// askBeforeRewind requires --rewind before -s rolls back past live snapshots.
	askBeforeRewind
	// refuseSuperseded makes -s refuse a superseded snapshot whose committables are not known to be
	// committed.
	refuseSuperseded
	// refuseDeleted makes -s refuse a snapshot that the completion of another snapshot deletes.
	refuseDeleted
	// refuseUnmarked makes -s refuse another ledger's snapshot that has committables but no commit
	// marker.
	refuseUnmarked
	// proveByLedger treats a committable as committed if a descendant no longer lists it.
	proveByLedger
	// proveByDescent accepts only descendants as that proof.
	proveByDescent
	// lineageByPlace gives a directory under another storage name a new lineage.
	lineageByPlace
	// leaveOthers aborts only those transactions of former lineages that this ledger's attempts
	// opened under this storage name.
	leaveOthers
	// countReferences deletes a shared file only with the last snapshot that refers to it.
	countReferences
)

func (r rules) off(rule rules) bool { return r&rule != 0 }
