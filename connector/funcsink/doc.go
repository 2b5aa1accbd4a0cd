// Package funcsink makes a sink from one function that writes a batch of records:
//
//	stream.To(totals, "totals", funcsink.New(func(ctx context.Context, batch []Total) error {
//		return store.Upsert(ctx, batch)
//	}))
//
// [New] calls the function as records arrive. Its delivery is at least once, and the output is exact
// if writing a record twice has no effect. [WriteAhead] calls the function after the checkpoint is
// complete, and repeats a batch only with the same [IdempotencyKey]. Its output is exact if the
// destination ignores a request whose key it has seen.
//
// # The function
//
// The function must return nil only when the batch is durable, and must return when its context
// ends. A batch is never empty and keeps the order of one subtask's records. Each call receives a
// new slice, which the function may keep or change. The function must not change what the records
// point to, because a retry passes the same records again.
//
// # Errors
//
// A call that fails is repeated with the same batch; see [Retries], [Backoff] and [Timeout]. The job
// reports the failures in its log and status. When the retries are used up, the attempt fails, and
// the job restarts according to its restart strategy. An error that matches [connector.ErrFatal] is
// not retried and ends the job. For a record that can never be written, return [Reject].
package funcsink
