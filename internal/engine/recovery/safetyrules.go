package recovery

// Rules is a set of disabled safety rules. Tests disable one rule at a time to show that each is
// needed. Outside tests the set is empty.
type Rules uint32

// The safety rules.
const (
	// FenceRecords lets an attempt append records other than claims only while its claim is the
	// newest.
	FenceRecords Rules = 1 << iota
	// SupersedeByAttempt treats a snapshot as superseded, however large its id, unless the newest
	// attempt descends from it.
	SupersedeByAttempt
	// FollowFinal resumes from the snapshot that a stopping or stopped record names.
	FollowFinal
	// FollowRestored resumes from the snapshot that the newest restored record names.
	FollowRestored
	// AskBeforeRewind requires --rewind before -s rolls back past live snapshots.
	AskBeforeRewind
	// RefuseSuperseded makes -s refuse a superseded snapshot whose committables are not known to be
	// committed.
	RefuseSuperseded
	// RefuseDeleted makes -s refuse a snapshot that the completion of another snapshot deletes.
	RefuseDeleted
	// RefuseUnmarked makes -s refuse another ledger's snapshot that has committables but no commit
	// marker.
	RefuseUnmarked
	// ProveByLedger treats a committable as committed if a descendant no longer lists it.
	ProveByLedger
	// ProveByDescent accepts only descendants as that proof.
	ProveByDescent
	// LineageByPlace gives a directory under another storage name a new lineage.
	LineageByPlace
	// LeaveOthers aborts only those transactions of former lineages that this ledger's attempts
	// opened under this storage name.
	LeaveOthers
	// CountReferences deletes a shared file only with the last snapshot that refers to it.
	CountReferences
	// OrderByAttempt orders the snapshots of a lost ledger by attempt before id.
	OrderByAttempt
	// RefuseAwayFromHome commits for a lost ledger only in the directory in which that ledger was.
	RefuseAwayFromHome
	// ConfirmKnownRecord detects a replaced ledger by a record that was known before the ledger was read again.
	ConfirmKnownRecord
	// ConfirmAfterPause reads that record once more if the read of the ledger was slow.
	ConfirmAfterPause
)

func (r Rules) off(rule Rules) bool { return r&rule != 0 }
