// Command live measures a job that keeps up with a topic on a real broker: the delay of its results, and the CPU time
// and peak memory of the engine, which runs as a child process. It needs Linux.
//
//	bench/compare.sh live state deep
//	go run -C bench ./runtime/live -servers localhost:9092 -job state -exact -interval 100ms
//
// A feeder writes records of about 250 bytes of JSON on a fixed schedule. A delay lasts from the scheduled time of a
// record, or from the end of a window, until a consumer of committed records has the result. A feeder or job that falls
// behind therefore does not appear fast. The measurement starts when each key has state, the engine has caught up, and
// the time of -warm has passed. CPU time is in percent of one core.
//
// # Jobs
//
//   - copy: Decodes and encodes JSON.
//   - state: Reads and replaces one value per key.
//   - deep: The same in eight keyed stages.
//   - window: Counts per key in windows of 537 ms.
//   - pattern: Matches two records of a key in a row.
//   - mixed: The job state, beside sliding windows whose results are discarded.
//
// # Engines
//
// -engine is weir, flink or loop. The loop is a bare franz-go client that only copies, without linger or checkpoints.
// Flink runs in one JVM with a fixed, pre-touched heap of 2 GB, so its memory follows HEAP in the environment.
//
// # Comparisons
//
// With -compare, the arguments name rows. The command warms the broker, and then lets the variants of each row
// alternate -pairs times. It prints the median and the range of each figure, and of the ratios within a round.
// -variants selects some variants, such as weir,flink. Further flags apply to every run, unless a row sets them.
//
//   - state: weir, weir-tuned, loop, flink and flink-tuned.
//   - window: weir, weir-tuned, flink and flink-tuned.
//   - exact: The job state with -exact -interval 100ms, on weir, flink and flink-tuned.
//   - deep: Weir as p16 and p2, with these parallelisms.
//   - lsm: The job state with 1.5 million keys and 10,000 records per second, on Weir as lsm and heap.
//   - idle: The job state without input, on weir and flink.
//
// A tuned engine has a producer without linger, and in the row window a watermark interval of 10 ms. Flink also has a
// buffer timeout of 1 ms.
package main
