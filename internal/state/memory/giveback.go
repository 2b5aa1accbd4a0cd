package memory

// Compact returns all runs without a block to the pool. It takes time in proportion to the size of the arena.
func (a *Arena) Compact() { a.compact() }

// Trim returns the free memory to the system if there is much of it. Call it after freeing memory that is
// needed outside the pool.
func (p *Pool) Trim() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if free := p.carved - p.inUse; canReturn && free > max(p.carved/8, minReturned) {
		p.returnFree(int(free))
	}
}
