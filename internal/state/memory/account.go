package memory

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
)

// Account records how much of a pool one state of an operator uses in one subtask. When the budget
// is exhausted, the pool's error names the largest accounts. An Account is safe for concurrent use.
type Account struct {
	operator, name string
	bytes          atomic.Int64
	tables, filled atomic.Int64
}

// SetTables records the size of hash tables that double when they are full, and the part of that size
// which is filled.
func (a *Account) SetTables(bytes, filled int64) {
	a.tables.Store(bytes)
	a.filled.Store(filled)
}

// Set records the current usage in bytes.
func (a *Account) Set(bytes int64) { a.bytes.Store(bytes) }

// OpenAccount returns a new account with no usage. Accounts with the same name are summed in the
// error.
func (p *Pool) OpenAccount(operator, name string) *Account {
	a := &Account{operator: operator, name: name}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.accounts == nil {
		p.accounts = map[*Account]struct{}{}
	}
	p.accounts[a] = struct{}{}
	return a
}

// CloseAccount removes an account from the pool.
func (p *Pool) CloseAccount(a *Account) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.accounts, a)
}

// Usage describes a pool at one moment, in bytes.
type Usage struct {
	// Budget is 0 if the pool has no limit.
	Budget, InUse int64
	// Spent is the part of Budget that is used up. It exceeds InUse if the tables of an operator have no
	// room to double, because the budget then ends when those tables are full.
	Spent int64
	// ByOperator sums the accounts. They leave out the index of timers and the entries saved for snapshots.
	ByOperator map[string]int64
}

// Usage returns the current usage.
func (p *Pool) Usage() Usage {
	p.mu.Lock()
	defer p.mu.Unlock()
	u := Usage{p.budget, p.inUse, p.inUse, map[string]int64{}}
	tables, filled := map[string]int64{}, map[string]int64{}
	for a := range p.accounts {
		u.ByOperator[a.operator] += a.bytes.Load()
		tables[a.operator] += a.tables.Load()
		filled[a.operator] += a.filled.Load()
	}
	// The tables of an operator fill evenly, so they double at almost the same time. The fuller ones
	// double first, and about a third of the freed tables is too fragmented for reuse.
	load := func(op string) float64 { return min(float64(filled[op])/float64(max(tables[op], 1)), 1) }
	needed := p.inUse
	for _, op := range slices.SortedFunc(maps.Keys(tables), func(a, b string) int { return cmp.Compare(load(b), load(a)) }) {
		needed += tables[op] * 4 / 3
		if needed > p.budget {
			u.Spent = max(u.Spent, int64(load(op)*float64(p.budget)))
		}
	}
	return u
}

// largest lists the largest accounts, or returns "" if there are none. The caller holds p.mu.
func (p *Pool) largest() string {
	const few = 5
	sums := map[string]int64{}
	for a := range p.accounts {
		sums[a.name] += a.bytes.Load()
	}
	names := make([]string, 0, len(sums))
	for name, n := range sums {
		if n > 0 {
			names = append(names, name)
		}
	}
	slices.SortFunc(names, func(x, y string) int {
		return cmp.Or(cmp.Compare(sums[y], sums[x]), cmp.Compare(x, y))
	})
	for i, name := range names {
		names[i] = fmt.Sprintf("%s %d", name, sums[name])
	}
	if len(names) > few {
		names = append(names[:few], "others")
	}
	return strings.Join(names, ", ")
}

// exceeded returns the error for an allocation that exceeds the budget. The caller holds p.mu.
func (p *Pool) exceeded(more int) error {
	text := ""
	if largest := p.largest(); largest != "" {
		text = "; largest states, in bytes: " + largest
	}
	return fmt.Errorf("%w: %d of %d bytes are in use and %d more are needed%s. Raise state.backend.heap.memory if the process can use more memory, "+
		"or set state.backend.type to lsm, which spills state to local disk", ErrBudget, p.inUse, p.budget, more, text)
}
