package kafka

import "time"

// maxTxnLinger bounds how long a transaction's client collects records. At 1,000 records per second, it sends 40
// requests a second instead of 120, and with the second protocol the coordinator logs fewer additions of partitions.
const maxTxnLinger = 20 * time.Millisecond

// txnLinger chooses the default linger of each transaction of a subtask. Consumers see no record before the commit,
// and a checkpoint ends the linger, so a longer one delays no committed output.
type txnLinger struct {
	// interval is the checkpoint interval, and limit the subtask's bound of the bytes in flight, or 0.
	interval time.Duration
	limit    int
	// since and sent are the time and the subtask's total of bytes at the previous call of next.
	since time.Time
	sent  int64
}

// next returns the linger of a transaction that begins now, when the subtask has sent so many bytes in all.
//
// A subtask that fills its limit within the linger would wait for the rest of it. The longer linger therefore applies
// only if the previous transaction has filled at most an eighth in that time: 50 MB/s with a limit of 8 MiB.
func (l *txnLinger) next(now time.Time, sent int64) time.Duration {
	first := l.since.IsZero()
	rate := float64(sent-l.sent) / max(now.Sub(l.since), time.Millisecond).Seconds()
	l.since, l.sent = now, sent
	// The partitions should join the transaction well before the checkpoint has to wait for that.
	linger := max(min(l.interval/5, maxTxnLinger), defaultLinger)
	if first || rate*linger.Seconds() >= float64(l.limit)/8 {
		return defaultLinger
	}
	return linger
}
