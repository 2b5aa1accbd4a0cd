package nexmark;

import java.time.Duration;
import java.util.Locale;
import java.util.concurrent.atomic.AtomicLong;
import nexmark.Generator.Event;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.typeinfo.TypeInformation;
import org.apache.flink.api.connector.source.SourceReaderContext;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.datagen.source.DataGeneratorSource;
import org.apache.flink.connector.datagen.source.GeneratorFunction;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/**
 * Runs a Nexmark query twice. The first run computes the digest of the results and warms up the JVM. The second is timed
 * from its first event to its last result. Arguments: QUERY EVENTS PARALLELISM, where PARALLELISM divides EVENTS.
 */
public class Nexmark {
  private static final AtomicLong BEGAN = new AtomicLong();

  public static void main(String[] args) throws Exception {
    long events = Long.parseLong(args[1]);
    int parallelism = Integer.parseInt(args[2]);
    Digest.enabled = true;
    run(args[0], events, parallelism);
    Digest.enabled = false;
    System.gc();
    run(args[0], events, parallelism);
    double rate = events / ((Digest.ended - BEGAN.get()) / 1e9);
    System.out.printf(Locale.ROOT, "rows=%d sum=%x rate=%.0f/s%n", Digest.ROWS.get(), Digest.SUM.get(), rate);
    System.exit(0);
  }

  private static void run(String query, long events, int parallelism) throws Exception {
    Configuration c = new Configuration();
    c.setString("state.backend.type", "hashmap");
    c.setString("pipeline.object-reuse", "true");
    c.setString("pipeline.generic-types", "false"); // A type that needs the slow Kryo serializer fails the job.
    c.setString("taskmanager.memory.network.max", "256mb");
    c.setString("heartbeat.timeout", "10 min"); // A long garbage collection must not fail the job.
    StreamExecutionEnvironment env = StreamExecutionEnvironment.createLocalEnvironment(parallelism, c);
    var source = new DataGeneratorSource<>(new Interleaved(events / parallelism, parallelism), events, TypeInformation.of(Event.class));
    var watermarks = WatermarkStrategy.<Event>forBoundedOutOfOrderness(Duration.ofSeconds(4)).withTimestampAssigner((e, t) -> e.millis());
    Queries.build(query, env.fromSource(source, watermarks, "events"));
    BEGAN.set(0);
    env.execute(query);
  }

  /** The source gives each subtask a range of numbers. This function turns them into events that alternate between the subtasks. */
  private static class Interleaved implements GeneratorFunction<Long, Event> {
    private final long share, parallelism;
    private transient Generator generator;
    private transient long first, end, offset;

    Interleaved(long share, long parallelism) {
      this.share = share;
      this.parallelism = parallelism;
    }

    @Override public void open(SourceReaderContext context) { generator = new Generator(); }

    @Override public Event map(Long i) {
      if (i < first || i >= end) {
        offset = i / share;
        first = offset * share;
        end = first + share;
        BEGAN.compareAndSet(0, System.nanoTime());
      }
      return generator.event((i - first) * parallelism + offset);
    }
  }
}
