package anchor;

import java.io.File;
import java.nio.file.Files;
import java.util.*;
import java.util.concurrent.atomic.*;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.OpenContext;
import org.apache.flink.api.common.state.*;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.datagen.source.DataGeneratorSource;
import org.apache.flink.core.execution.JobClient;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.streaming.api.functions.KeyedProcessFunction;
import org.apache.flink.streaming.api.functions.sink.v2.DiscardingSink;
import org.apache.flink.util.*;

/**
 * The shapes values and timers of bench/runtime/downtime. Arguments: values|timers KEYS hashmap|rocksdb. Local recovery is on, and helps only in "error".
 * The other events cancel the job and restore its last checkpoint in a new cluster within the same JVM, so they omit the start of a JVM.
 */
public class Downtime {
  public static class Item { public String key, note; public long index; }

  static final AtomicLong WORKING = new AtomicLong(), COMMITTED = new AtomicLong();
  static final AtomicBoolean FAIL = new AtomicBoolean();
  static volatile boolean live, edited, timers;
  static long keys;

  static long mix(long z) {
    z = (z ^ z >>> 30) * 0xbf58476d1ce4e5b9L;
    z = (z ^ z >>> 27) * 0x94d049bb133111ebL;
    return z ^ z >>> 31;
  }

  static Item generate(long i) throws Exception {
    if (i >= keys && i % 20 == 0) { live = true; Thread.sleep(10); }
    char[] note = new char[216];
    for (int j = 0; j < note.length; j++) note[j] = (char) ('0' + (mix(i << 8 | j / 9) >>> j % 9 * 6 & 63));
    Item r = new Item();
    r.key = "customer-" + Long.toHexString(mix(i % keys)); r.note = new String(note); r.index = i;
    return r;
  }

  static JobClient start(File dir, String backend, int parallelism) throws Exception {
    Configuration c = Configuration.fromMap(Map.of("state.backend.type", backend, "execution.checkpointing.incremental", "true",
        "execution.checkpointing.dir", "remote://" + dir, "execution.checkpointing.externalized-checkpoint-retention", "RETAIN_ON_CANCELLATION",
        "execution.state-recovery.from-local", "true", "execution.state-recovery.claim-mode", "CLAIM",
        "taskmanager.memory.managed.size", "256mb", "state.backend.rocksdb.use-bloom-filter", "true", "taskmanager.numberOfTaskSlots", "" + parallelism));
    try (var files = Files.walk(dir.toPath())) {
      files.filter(p -> p.endsWith("_metadata")).max(Comparator.comparing(p -> p.toFile().lastModified()))
          .ifPresent(p -> c.setString("execution.state-recovery.path", "remote://" + p.getParent()));
    }
    StreamExecutionEnvironment env = StreamExecutionEnvironment.createLocalEnvironment(parallelism, c);
    env.enableCheckpointing(2000).getConfig().enableObjectReuse();
    env.fromSource(new DataGeneratorSource<>(Downtime::generate, 1L << 40, Types.POJO(Item.class)), WatermarkStrategy.noWatermarks(), "in")
        .uid("in").setParallelism(1).keyBy(r -> r.key).process(new Latest()).uid("op").sinkTo(new DiscardingSink<>());
    return env.executeAsync("downtime");
  }

  public static void main(String[] a) throws Exception {
    timers = a[0].equals("timers");
    keys = Long.parseLong(a[1]);
    File dir = Files.createTempDirectory("downtime").toFile();
    JobClient job = start(dir, a[2], 2);
    while (!live) Thread.sleep(10);
    Thread.sleep(20_000);
    for (String event : List.of("error", "move", "rescale", "edit")) {
      new ProcessBuilder("sync").start().waitFor(); // As in bench/runtime/downtime, no event waits for earlier writes.
      if (!event.equals("error")) { job.cancel().get(); Thread.sleep(2000); }
      long at = System.currentTimeMillis(), read = Remote.DOWN.bytes.get(), written = Remote.UP.bytes.get();
      edited = event.equals("edit");
      if (event.equals("error")) FAIL.set(true); else job = start(dir, a[2], event.equals("move") ? 2 : 3);
      while (WORKING.get() <= at) Thread.sleep(10);
      long first = System.currentTimeMillis() - at;
      while (COMMITTED.get() <= at) Thread.sleep(10);
      System.out.printf("%s %s keys=%d %-8s first=%.1fs commit=%.1fs read=%dMB written=%dMB%n", a[0], a[2], keys, event, first / 1e3,
          (System.currentTimeMillis() - at) / 1e3, (Remote.DOWN.bytes.get() - read) / 1000000, (Remote.UP.bytes.get() - written) / 1000000);
      Thread.sleep(8000);
    }
    job.cancel().get();
    Thread.sleep(2000);
    FileUtils.deleteDirectoryQuietly(dir);
    System.exit(0);
  }

  static class Latest extends KeyedProcessFunction<String, Item, Long> implements CheckpointListener {
    ValueState<Item> last; long began;

    @Override public void open(OpenContext c) {
      last = getRuntimeContext().getState(new ValueStateDescriptor<>("last", Item.class));
      if (edited) getRuntimeContext().getState(new ValueStateDescriptor<>("added", Long.class));
      began = System.currentTimeMillis();
    }
    @Override public void processElement(Item r, Context c, Collector<Long> out) throws Exception {
      if (FAIL.getAndSet(false)) throw new Exception("a passing error");
      Item before = last.value(), copy = new Item();
      if ((before == null ? 0 : before.index) != Math.max(r.index - keys, 0)) { System.out.println("wrong state"); Runtime.getRuntime().halt(1); }
      if (timers && r.index < keys) c.timerService().registerEventTimeTimer(r.index + 100 * keys);
      copy.key = r.key; copy.note = r.note; copy.index = r.index;
      last.update(copy);
      WORKING.set(began);
    }
    @Override public void notifyCheckpointComplete(long id) { COMMITTED.set(began); }
  }
}
