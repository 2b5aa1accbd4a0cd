package memory

import (
	"runtime/debug"
	"testing"
)

func TestLoansShareTheirPartOfTheBudget(t *testing.T) {
	const mb = 1 << 20
	p := NewPool(80 * mb)
	first, second := p.OpenLoan("a"), p.OpenLoan("b")
	if !first.Set(4*mb, 2*mb) || !second.Set(3*mb, 0) || second.Set(3*mb, 2*mb) {
		t.Error("the loans are not limited to 10 MB together")
	}
	first.Close()
	if !second.Set(9*mb, 0) {
		t.Error("a closed loan still counts")
	}
	if err := p.Charge(41 * mb); err != nil || !second.IsRecalled() || !second.HasRoomToMove() {
		t.Errorf("with half of the budget in use, the loan is not recalled or cannot move; the error is %v", err)
	}
	if err := p.Charge(39 * mb); err != nil || second.HasRoomToMove() {
		t.Errorf("with the whole budget in use, the loan can move; the error is %v", err)
	}
}

func TestTinyBudgetHasNoLoans(t *testing.T) {
	if NewPool(4 << 20).CanLend() {
		t.Error("a pool of 4 MB gives a loan")
	}
}

func TestLoanStaysBelowTheLimitOfTheGoHeap(t *testing.T) {
	const limit = 1 << 40
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(limit))
	l := NewPool(0).OpenLoan("a")
	if !l.Set(limit/8, 0) || l.Set(limit/2, 0) {
		t.Error("the loan is not limited to a quarter of GOMEMLIMIT")
	}
}
