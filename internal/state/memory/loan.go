package memory

const (
	// All loans of a pool may take 1/loanShare of its budget. The process has room for that beside a full pool, because
	// the default budget leaves it a quarter of its memory.
	loanShare = 8
	// They may also take only 1/goLimitShare of GOMEMLIMIT, because the collector runs continuously near that limit.
	goLimitShare = 4
	// loanName is the name of the accounts of all loans.
	loanName = "state that is kept as Go values"
)

// A Loan counts state that is kept on the Go heap for speed, and that its owner can move to the pool. Unlike
// Pool.Charge, it never makes an allocation fail, so it does not matter how soon its owner notices that the pool fills.
// One goroutine owns a Loan.
type Loan struct {
	pool    *Pool
	account *Account
	// limit bounds the sum of the pool's loans.
	limit uint64
	// accepted is the size up to which Set does not add up the loans again.
	accepted int64
}

// OpenLoan returns an empty loan, which is part of the usage of an operator.
func (p *Pool) OpenLoan(operator string) *Loan {
	l := &Loan{pool: p, account: p.OpenAccount(operator, loanName), limit: readCollector().limit / goLimitShare}
	if p.budget > 0 {
		l.limit = min(l.limit, uint64(p.budget)/loanShare)
	}
	return l
}

// Set records the size of the loan in bytes. If it returns false, the loans have outgrown their part of the budget, and
// the owner must move its state.
func (l *Loan) Set(bytes int64) (fits bool) {
	l.account.Set(bytes)
	// A pool can have thousands of accounts, so they are added up only after the loan has grown by an eighth.
	withMargin := bytes + bytes/8
	if bytes > l.accepted && uint64(l.pool.lent()) > l.limit {
		return false
	}
	if bytes > l.accepted || withMargin < l.accepted {
		l.accepted = withMargin
	}
	return true
}

// IsRecalled reports whether the owner must move its state because half of the pool is in use. The other half leaves
// room for the move, during which the state exists in both forms.
func (l *Loan) IsRecalled() bool { return l.pool.budget > 0 && l.pool.InUse() > l.pool.budget/2 }

// HasRoomToMove reports whether the pool could take a state of some bytes now.
func (l *Loan) HasRoomToMove(bytes int64) bool {
	return l.pool.budget == 0 || l.pool.InUse()+bytes <= l.pool.budget
}

// Close ends the loan.
func (l *Loan) Close() { l.pool.CloseAccount(l.account) }

// lent returns the sum of the loans.
func (p *Pool) lent() (bytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, a := range p.accounts {
		if a.name == loanName {
			bytes += a.bytes.Load()
		}
	}
	return bytes
}
