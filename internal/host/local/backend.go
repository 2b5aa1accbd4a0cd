package local

import (
	"cmp"
	"fmt"
	"runtime/debug"

	"github.com/weirstream/weir/internal/engine/worker"
	"github.com/weirstream/weir/internal/state/ondisk"
)

// Backend selects where keyed state is stored while the job runs.
type Backend string

const (
	// Heap keeps all keyed state in memory. It is the default.
	Heap Backend = "heap"
	// LSM keeps the keyed state that does not fit into memory on the local disk. A program that is built with
	// the tag weir_nolsm refuses it.
	LSM Backend = "lsm"
)

// lsmConfig returns nil with the heap backend.
func (o *Options) lsmConfig() *worker.LSMConfig {
	if o.StateBackend != LSM {
		return nil
	}
	return &worker.LSMConfig{Dir: o.LSMDir, Memory: o.LSMMemory}
}

// budgetLimit returns the limit against which the budget of the state is validated. A job can work with a
// budget that exceeds only limit, such as memory.high, so that is a warning. Each limit is 0 if it is unknown.
func (o *Options) budgetLimit(limit, hardLimit int64) int64 {
	key, budget := "state.backend.heap.memory", o.HeapMemory
	if o.StateBackend == LSM {
		key, budget = "state.backend.lsm.memory", o.LSMMemory
	}
	if limit <= 0 || budget <= limit || hardLimit > 0 && budget > hardLimit {
		return limit
	}
	o.Logger.Warn("the budget of the state exceeds memory.high or the limit of an enclosing control group, so the kernel may throttle or end the process; lower the budget",
		"key", key, "bytes", budget, "limit", limit)
	return hardLimit
}

// resolveBackend sets the defaults of the state backend's options and validates them. limit is the
// process's memory limit in bytes, or 0 if it is unknown.
func (o *Options) resolveBackend(limit int64) error {
	switch o.StateBackend {
	case "":
		o.StateBackend = Heap
	case Heap, LSM:
	default:
		return fmt.Errorf("state backend %q is invalid: use %s or %s", o.StateBackend, Heap, LSM)
	}
	if o.StateBackend == Heap {
		return o.resolveHeapMemory(limit, debug.SetMemoryLimit(-1))
	}
	if err := ondisk.Check("use heap"); err != nil {
		return fmt.Errorf("the state backend is lsm, but %w", err)
	}
	o.HeapMemory = 0
	o.LSMDir = cmp.Or(o.LSMDir, worker.DefaultLSMDir())
	o.LSMMemory = cmp.Or(o.LSMMemory, worker.DefaultLSMMemory(limit))
	if limit > 0 && o.LSMMemory > limit {
		return fmt.Errorf("state.backend.lsm.memory is %d bytes, but the memory limit of this process is %d bytes: set it to at most half of the limit", o.LSMMemory, limit)
	}
	return nil
}

// resolveHeapMemory sets the default of HeapMemory and validates it. State is stored outside the Go
// heap, which needs memory too. goLimit (GOMEMLIMIT) is the share of the Go heap if it is below the
// process's limit.
func (o *Options) resolveHeapMemory(limit, goLimit int64) error {
	switch {
	case limit <= 0:
	case o.HeapMemory > limit:
		return fmt.Errorf("state.backend.heap.memory is %d bytes, but the memory limit of this process is %d bytes: set it to at most three quarters of the limit, or use the lsm backend", o.HeapMemory, limit)
	case o.HeapMemory == 0 && goLimit < limit:
		o.HeapMemory = max(limit-goLimit, limit/2)
	case o.HeapMemory == 0:
		o.HeapMemory = worker.DefaultHeapMemory(limit)
	}
	return nil
}
