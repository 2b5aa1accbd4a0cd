package operator

import "sync/atomic"

// answerRecalls makes the subtask return memory when the budget of its tier asks for it, also without input.
func (k *Keyed) answerRecalls() {
	post := k.Context.Post
	if post == nil {
		return
	}
	var posted atomic.Bool // A task that is blocked must not collect messages.
	answer := func() error {
		defer posted.Store(false)
		if err := k.FitMemory(); err != nil {
			return err
		}
		k.main.Cache().ReturnMemory()
		return nil
	}
	k.main.Cache().OnRecall(func() {
		if !posted.Swap(true) {
			post(answer)
		}
	})
}
