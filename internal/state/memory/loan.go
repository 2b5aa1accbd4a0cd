package memory

const (
	// All loans of a pool may take 1/loanShare of its budget. The process has room for that beside a full pool, because
	// the default budget leaves it a quarter of its memory.
	loanShare = 8
	// They may also take only 1/goLimitShare of GOMEMLIMIT, because the collector runs continuously near that limit.
	goLimitShare = 4
	// An owner checks its loan between batches, so a limit below minLoanLimit could be exceeded many times over.
	minLoanLimit = 1 << 20
	// A move takes at most moveFactor times the size of a loan from the pool: the entries of a store are larger, and
	// have timers.
	moveFactor = 2
)

// A Loan counts state that is kept in a faster form, partly outside the pool, and that its owner can move to a store.
// Unlike Pool.Charge, it never makes an allocation fail, so it does not matter how soon its owner notices that the pool
// fills. The loans are small enough that the pool has room for both forms during a move. One goroutine owns a Loan.
type Loan struct {
	pool    *Pool
	account *Account
	// limit bounds the sum of the pool's loans, and size is this loan's part of that sum.
	limit uint64
	size  int64
}

// loanLimit returns the bytes that all loans together may have.
func (p *Pool) loanLimit() uint64 {
	limit := readCollector().limit / goLimitShare
	if p.budget > 0 {
		limit = min(limit, uint64(p.budget)/loanShare)
	}
	return limit
}

// CanLend reports whether there is enough memory for any loan.
func (p *Pool) CanLend() bool { return p.loanLimit() >= minLoanLimit }

// OpenLoan returns an empty loan, which is part of the usage of an operator.
func (p *Pool) OpenLoan(operator string) *Loan {
	return &Loan{pool: p, account: p.OpenAccount(operator, "state that is kept as Go values"), limit: p.loanLimit()}
}

// Set records the bytes that the state has outside the pool and in it. If it returns false, the loans have outgrown
// their part of the budget, and the owner must move its state.
func (l *Loan) Set(outside, inPool int64) (fits bool) {
	growth := outside + inPool - l.size
	l.account.Set(outside) // The rest is in the accounts of its tables.
	if growth == 0 {
		return true
	}
	l.size += growth
	lent := l.pool.lent.Add(growth)
	// Only a loan that grows must yield, so that one large loan does not end the others.
	return growth < 0 || uint64(lent) <= l.limit
}

// IsRecalled reports whether the owner must move its state because half of the pool is in use. The other half leaves
// room for the move.
func (l *Loan) IsRecalled() bool { return l.pool.budget > 0 && l.pool.InUse() > l.pool.budget/2 }

// HasRoomToMove reports whether the pool could take the state now.
func (l *Loan) HasRoomToMove() bool {
	return l.pool.budget == 0 || l.pool.InUse()+moveFactor*l.size <= l.pool.budget
}

// Close ends the loan.
func (l *Loan) Close() {
	l.Set(0, 0)
	l.pool.CloseAccount(l.account)
}
