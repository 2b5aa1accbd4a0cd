// Command orders measures the rate and the peak memory of jobs whose state has maps and buffers of records, with
// checkpoints. "bench/compare.sh production" compares it with Flink on state in memory, and "bench/compare.sh orders"
// on state on disk.
//
// An order has an id, a customer, 100 random letters and three scalars. A second of event time has 10,000 records. A
// rate excludes the first third of the records. It includes the generator, which takes over half of the CPU time of the
// job totals.
//
// # Jobs
//
//   - totals: Sums per customer and minute.
//   - totals-context: Computes the same sums with ProcessWindow, without keyed state.
//   - reduce: Keeps the latest order of each customer and minute, with the sum of the amounts.
//   - buffer: Keeps all records of a customer in windows of 5 minutes.
//   - sessions: Keeps all records of a customer's session, with a gap of 20 s.
//   - index: Gets and puts each record in its customer's map, which only grows, and counts the ids that it finds.
//   - pattern: Finds three small amounts in a row and then a large amount, within a minute.
//   - join: Joins each order by id with its payment, which follows 10 s later, in an interval of one minute. Its state,
//     and thus its peak memory, depends on how far the two sources drift apart.
//   - ahead: The join, with payments that are ahead of the orders by the event time of -lead.
//   - catch-up: The same, but the lead ends early in the run. Its rate is that after the state has shrunk.
//   - balances: Keeps a sum for each customer. With -keys 1000000 and -checkpoint-interval 1s, nearly all keys change
//     between two checkpoints. The values are small, so a delta would be larger than all state.
//   - generator: Discards the orders. No engine can run another job faster than this one.
//
// The comparisons fail unless both engines finish with the same sum of all results. Only the sums of pattern may
// differ, by about the square root of the number of ties: both engines match a customer's records with equal timestamps
// in their order of arrival.
//
// # Restarts
//
// With -restart, the job stops halfway and resumes from its final checkpoint. The output has the rates before and
// after, and their ratio. Each rate covers a third of the records, and the second begins with the first result after
// the restore.
package main
