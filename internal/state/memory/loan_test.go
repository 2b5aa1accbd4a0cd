package memory

import (
	"runtime/debug"
	"testing"
)

func TestLoansShareTheirPartOfTheBudget(t *testing.T) {
	p := NewPool(8000)
	first, second := p.OpenLoan("a"), p.OpenLoan("b")
	if !first.Set(600) || !second.Set(300) || second.Set(500) {
		t.Error("the loans are not limited to 1000 bytes together")
	}
	first.Close()
	if !second.Set(900) {
		t.Error("a closed loan still counts")
	}
	if err := p.Charge(8000); err != nil || !second.IsRecalled() {
		t.Errorf("the whole budget was taken with the error %v, and IsRecalled is %t", err, second.IsRecalled())
	}
}

func TestLoanStaysBelowTheLimitOfTheGoHeap(t *testing.T) {
	const limit = 1 << 40
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(limit))
	l := NewPool(0).OpenLoan("a")
	if !l.Set(limit/8) || l.Set(limit/2) {
		t.Error("the loan is not limited to a quarter of GOMEMLIMIT")
	}
}

func TestLoanHasNoRoomToMoveInAFullPool(t *testing.T) {
	p := NewPool(1000)
	defer p.Close()
	l := p.OpenLoan("op")
	if err := p.Charge(900); err != nil {
		t.Fatal(err)
	}
	if !l.HasRoomToMove(100) || l.HasRoomToMove(101) {
		t.Error("the room to move is not the 100 bytes that the budget leaves")
	}
}
