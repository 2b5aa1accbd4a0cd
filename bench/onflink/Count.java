import java.io.IOException;
import java.io.Writer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.UUID;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.OpenContext;
import org.apache.flink.api.common.state.ValueState;
import org.apache.flink.api.common.state.ValueStateDescriptor;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.datagen.source.DataGeneratorSource;
import org.apache.flink.core.memory.DataInputView;
import org.apache.flink.core.memory.DataOutputView;
import org.apache.flink.streaming.api.datastream.DataStream;
import org.apache.flink.streaming.api.datastream.KeyedStream;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.streaming.api.functions.KeyedProcessFunction;
import org.apache.flink.streaming.api.functions.sink.v2.DiscardingSink;
import org.apache.flink.types.LongValue;
import org.apache.flink.types.Value;
import org.apache.flink.util.Collector;

/** The job of job.go. Arguments: RECORDS PROGRESS_DIR CHECKPOINT_DIR INTERVAL integer|string. */
public final class Count {
    private static final long KEYS = 1_000_000;
    private static final long MARKS_PER_JOB = 400;

    /** Serializes itself, which avoids the reflection and boxing of Flink's POJO serializer. */
    public static final class Event implements Value {
        long key, ts, val;

        @Override
        public void write(DataOutputView out) throws IOException {
            out.writeLong(key);
            out.writeLong(ts);
            out.writeLong(val);
        }

        @Override
        public void read(DataInputView in) throws IOException {
            key = in.readLong();
            ts = in.readLong();
            val = in.readLong();
        }
    }

    public static void main(String[] args) throws Exception {
        long records = Long.parseLong(args[0]);
        Configuration c = new Configuration();
        c.setString("parallelism.default", "2");
        c.setString("state.backend.type", "hashmap");
        c.setString("pipeline.object-reuse", "true");
        c.setString("pipeline.generic-types", "false");
        c.setString("restart-strategy.type", "none");
        c.setString("execution.checkpointing.dir", "file://" + args[2]);
        c.setString("execution.checkpointing.interval", args[3]);
        StreamExecutionEnvironment env = StreamExecutionEnvironment.getExecutionEnvironment(c);
        DataStream<Event> events =
                env.fromSource(
                        new DataGeneratorSource<>(Count::event, records, Types.VALUE(Event.class)),
                        WatermarkStrategy.noWatermarks(),
                        "source");
        if (args[4].equals("string")) {
            count(events.keyBy(Count::id, Types.STRING), args[1], records / MARKS_PER_JOB);
        } else {
            count(events.keyBy(e -> e.key, Types.LONG), args[1], records / MARKS_PER_JOB);
        }
        env.execute("count in Java");
    }

    private static <K> void count(KeyedStream<Event, K> events, String dir, long step) {
        events.process(new Counter<K>(dir, step), Types.LONG).sinkTo(new DiscardingSink<>());
    }

    private static long mix(long z) {
        z = (z ^ (z >>> 30)) * 0xbf58476d1ce4e5b9L;
        z = (z ^ (z >>> 27)) * 0x94d049bb133111ebL;
        return z ^ (z >>> 31);
    }

    private static Event event(long i) {
        Event e = new Event();
        // Long.remainderUnsigned would divide by a variable.
        long hash = mix(i);
        e.key = ((hash >>> 1) % KEYS * 2 + (hash & 1)) % KEYS;
        e.ts = i / 1000;
        e.val = i & 1023;
        return e;
    }

    private static String id(Event e) {
        return new UUID(mix(e.key), mix(~e.key)).toString();
    }

    /** Keeps a mutable count, so that an update allocates nothing. */
    private static final class Counter<K> extends KeyedProcessFunction<K, Event, Long> {
        private final String dir;
        private final long step;
        private long next, records, sum;
        private transient ValueState<LongValue> count;
        private transient Writer progress;

        Counter(String dir, long step) {
            this.dir = dir;
            this.step = step;
        }

        @Override
        public void open(OpenContext context) throws IOException {
            count = getRuntimeContext().getState(new ValueStateDescriptor<>("count", Types.VALUE(LongValue.class)));
            progress = Files.newBufferedWriter(Files.createTempFile(Path.of(dir), "subtask", ""));
        }

        @Override
        public void processElement(Event e, Context context, Collector<Long> out) throws IOException {
            LongValue value = count.value();
            if (value == null) {
                value = new LongValue();
            }
            long n = value.getValue() + 1;
            value.setValue(n);
            count.update(value);
            if ((n & 1023) == 0) {
                out.collect(n);
            }
            sum += n;
            if (++records >= next) {
                mark();
            }
        }

        private void mark() throws IOException {
            next += step;
            progress.write(ChronoUnit.MICROS.between(Instant.EPOCH, Instant.now()) + " " + records + " " + sum + "\n");
        }

        @Override
        public void close() throws IOException {
            if (progress != null) {
                mark();
                progress.close();
            }
        }
    }
}
