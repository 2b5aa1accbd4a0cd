"""The job of job.go with integer keys. Arguments: RECORDS PROGRESS_DIR CHECKPOINT_DIR INTERVAL thread|process."""

import sys
import tempfile
import time

from pyflink.common import Configuration, Types, WatermarkStrategy
from pyflink.datastream import KeyedProcessFunction, StreamExecutionEnvironment
from pyflink.datastream.connectors import Sink
from pyflink.datastream.connectors.number_seq import NumberSequenceSource
from pyflink.datastream.state import ValueStateDescriptor
from pyflink.java_gateway import get_gateway

KEYS = 1_000_000
MARKS_PER_JOB = 400
MASK = 2**64 - 1


def event(i):
    z = (i ^ i >> 30) * 0xBF58476D1CE4E5B9 & MASK
    z = (z ^ z >> 27) * 0x94D049BB133111EB & MASK
    return (z ^ z >> 31) % KEYS, i // 1000, i & 1023


class Counter(KeyedProcessFunction):
    def __init__(self, directory, step):
        self.directory, self.step = directory, step
        self.next = self.records = self.sum = 0

    def open(self, context):
        self.count = context.get_state(ValueStateDescriptor("count", Types.LONG()))
        self.progress = tempfile.NamedTemporaryFile("w", dir=self.directory, delete=False)

    def process_element(self, value, context):
        n = (self.count.value() or 0) + 1
        self.count.update(n)
        self.sum += n
        self.records += 1
        if self.records >= self.next:
            self.mark()
        return None if n & 1023 else [n]

    def mark(self):
        self.next += self.step
        print(time.time_ns() // 1000, self.records, self.sum, file=self.progress)

    def close(self):
        self.mark()
        self.progress.close()


def main(records, progress_dir, checkpoint_dir, interval, mode):
    config = Configuration()
    for key, value in {
        "parallelism.default": "2",
        "state.backend.type": "hashmap",
        "pipeline.object-reuse": "true",
        "restart-strategy.type": "none",
        "execution.checkpointing.dir": "file://" + checkpoint_dir,
        "execution.checkpointing.interval": interval,
        "python.execution-mode": mode,
        # In process mode, large bundles and a cache for all keys save requests to the JVM.
        "python.fn-execution.bundle.size": "100000",
        "python.state.cache-size": str(KEYS),
    }.items():
        config.set_string(key, value)
    env = StreamExecutionEnvironment.get_execution_environment(config)
    discard = get_gateway().jvm.org.apache.flink.streaming.api.functions.sink.v2.DiscardingSink()
    (
        env.from_source(NumberSequenceSource(0, int(records) - 1), WatermarkStrategy.no_watermarks(), "source", Types.LONG())
        .map(event, Types.TUPLE([Types.LONG()] * 3))
        .key_by(lambda e: e[0], Types.LONG())
        .process(Counter(progress_dir, int(records) // MARKS_PER_JOB), Types.LONG())
        .sink_to(Sink(discard))
    )
    env.execute_async("count in Python")


if __name__ == "__main__":
    main(*sys.argv[1:])
