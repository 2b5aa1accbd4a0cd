package anchor;

import com.fasterxml.jackson.databind.*;
import java.io.*;
import java.nio.file.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.atomic.LongAdder;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.*;
import org.apache.kafka.streams.processor.api.*;
import org.apache.kafka.streams.state.Stores;

/**
 * The job kafka-window on Kafka Streams: JSON in, 10 s event-time sums per key, JSON out, exactly once.
 * Kafka Streams has no end of input, so markers in a second topic close the last windows.
 */
public class StreamsBench {
  public static class Event { public String key; public long ts; public long val; }
  public record Row(String key, long end, long sum) {}

  static final int PARTITIONS = 4;
  static final long EPOCH = 1_700_000_000_000L, WINDOW = 10_000, PATIENCE_NANOS = 120_000_000_000L;
  static final String MARKER = "marker";
  static final ObjectMapper JSON = new ObjectMapper().configure(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES, false);
  static final LongAdder read = new LongAdder(), arrived = new LongAdder();
  static volatile long start, startCpu;
  static volatile Throwable failure;

  public static void main(String[] a) throws Exception {
    if (a.length != 4 || !a[0].equals("kafka-window")) {
      System.err.println("usage: run.sh kafka-window RECORDS KEYS HOST:PORT");
      System.exit(2);
    }
    long n = Long.parseLong(a[1]), keys = Long.parseLong(a[2]);
    // The first run warms the JVM up, as a job that has run for a while would be.
    System.exit(run(a[3], n, keys) && run(a[3], n, keys) ? 0 : 1);
  }

  /** Runs the job with topics of its own, and reports whether the results are right. */
  static boolean run(String servers, long n, long keys) throws Exception {
    String in = "anchor-in-" + n + "-" + keys, id = "streams-" + System.currentTimeMillis();
    start = 0;
    read.reset();
    arrived.reset();
    try (Admin admin = Admin.create(Map.of("bootstrap.servers", servers))) {
      if (!admin.listTopics().names().get().contains(in)) {
        System.err.println("no topic " + in + ": run rate -job kafka-load first");
        System.exit(1);
      }
      // The records have old timestamps, so the default retention would delete them.
      admin.createTopics(List.of("-markers", "-out", "-done").stream()
          .map(name -> new NewTopic(id + name, PARTITIONS, (short) 1).configs(Map.of("retention.ms", "-1"))).toList()).all().get();
      try {
        return measure(servers, in, id, n, keys);
      } finally {
        admin.deleteTopics(admin.listTopics().names().get().stream().filter(t -> t.startsWith(id + "-")).toList()).all().get();
      }
    }
  }

  static Topology topology(String in, String id, long grace, boolean shuffle) {
    StreamsBuilder b = new StreamsBuilder();
    Consumed<String, Event> events = Consumed.with(Serdes.String(), json(Event.class)).withTimestampExtractor((r, previous) -> ((Event) r.value()).ts);
    KStream<String, Long> values = b.stream(in, events).mapValues(e -> {
      if (start == 0) { startCpu = cpu(); start = System.nanoTime(); }
      read.increment();
      return e.val;
    });
    // The input has keys, but each key is in all partitions.
    if (shuffle) values = values.repartition(Repartitioned.with(Serdes.String(), Serdes.Long()).withName("by-key").withNumberOfPartitions(PARTITIONS));
    values.peek((k, v) -> arrived.increment())
        .merge(b.stream(id + "-markers", events).processValues(CommitAtOnce::new).mapValues(e -> e.val))
        .groupByKey(Grouped.with(Serdes.String(), Serdes.Long()))
        .windowedBy(TimeWindows.ofSizeAndGrace(Duration.ofMillis(WINDOW), Duration.ofMillis(grace)))
        .reduce(Long::sum, Materialized.<String, Long>as(Stores.inMemoryWindowStore("sums", Duration.ofMillis(WINDOW + grace), Duration.ofMillis(WINDOW), false))
            .withKeySerde(Serdes.String()).withValueSerde(Serdes.Long()).withCachingEnabled())
        .suppress(Suppressed.untilWindowCloses(Suppressed.BufferConfig.unbounded()))
        .toStream()
        .map((w, sum) -> KeyValue.pair(w.key(), new Row(w.key(), w.window().end(), sum)))
        .to((key, row, context) -> id + (key.equals(MARKER) ? "-done" : "-out"), Produced.with(Serdes.String(), json(Row.class)));
    return b.build();
  }

  static Properties settings(String servers, String id) {
    Properties p = new Properties();
    p.put("bootstrap.servers", servers);
    p.put("application.id", id);
    p.put("state.dir", Path.of("state").toAbsolutePath().toString());
    p.put("num.stream.threads", "2");
    p.put("processing.guarantee", "exactly_once_v2");
    p.put("commit.interval.ms", "1000");
    p.put("statestore.cache.max.bytes", "" + (128 << 20));
    p.put("buffered.records.per.partition", "20000");
    p.put("max.task.idle.ms", "-1"); // Otherwise each record pays for a check of the empty topic of markers.
    p.put("consumer.heartbeat.interval.ms", "100"); // The thread that joins second gets its tasks at once.
    p.put("consumer.max.poll.records", "10000");
    p.put("consumer.max.partition.fetch.bytes", "" + (4 << 20));
    p.put("consumer.receive.buffer.bytes", "" + (1 << 20));
    p.put("consumer.fetch.max.wait.ms", "20"); // A fetch of empty partitions delays the next fetch of full ones.
    p.put("producer.batch.size", "" + (256 << 10));
    p.put("producer.linger.ms", "100");
    p.put("producer.send.buffer.bytes", "" + (1 << 20));
    p.put("producer.transaction.timeout.ms", "600000");
    return p;
  }

  /** Times the job from its first record to the commit of its last result, and reports whether the results are right. */
  static boolean measure(String servers, String in, String id, long n, long keys) throws Exception {
    long span = n / 100 + WINDOW, grace = Long.parseLong(System.getenv().getOrDefault("GRACE_MS", "" + span));
    boolean shuffle = !"no".equals(System.getenv("SHUFFLE"));
    double seconds, cpu;
    long late;
    String tasks;
    KafkaStreams streams = new KafkaStreams(topology(in, id, grace, shuffle), settings(servers, id));
    try (streams; var done = consumer(servers, id + "-done");
        var markers = new KafkaProducer<>(Map.of("bootstrap.servers", servers), new StringSerializer(), new StringSerializer())) {
      markers.partitionsFor(id + "-markers");
      streams.setUncaughtExceptionHandler(e -> { failure = e; return StreamThreadExceptionResponse.SHUTDOWN_CLIENT; });
      streams.start();
      long progress = System.nanoTime();
      for (long seen = 0; arrived.sum() < n; Thread.sleep(10)) {
        long steps = read.sum() + arrived.sum();
        if (steps > seen) { seen = steps; progress = System.nanoTime(); }
        checkAlive(progress);
      }
      // The first marker closes the windows of the input. The second closes the first one's, whose result ends the run.
      for (int step = 1; step <= 2; step++) {
        String value = "{\"ts\":" + (EPOCH + span + step * (grace + 2 * WINDOW)) + "}";
        for (int p = 0; p < PARTITIONS; p++) markers.send(new ProducerRecord<>(id + "-markers", p, MARKER, value));
      }
      markers.flush();
      for (int ended = 0; ended < PARTITIONS; checkAlive(progress)) ended += done.poll(Duration.ofMillis(100)).count();
      seconds = (System.nanoTime() - start) / 1e9;
      cpu = (cpu() - startCpu) / 1e9;
      tasks = streams.metadataForLocalThreads().stream().map(t -> "" + t.activeTasks().size()).collect(java.util.stream.Collectors.joining("+"));
      late = streams.metrics().values().stream().filter(m -> m.metricName().name().equals("dropped-records-total"))
          .mapToLong(m -> ((Number) m.metricValue()).longValue()).sum();
    } finally {
      streams.cleanUp();
    }
    long rows = 0, checksum = 0, expected = 0;
    try (var out = consumer(servers, id + "-out")) {
      Map<TopicPartition, Long> ends = out.endOffsets(out.assignment());
      while (ends.entrySet().stream().anyMatch(e -> out.position(e.getKey()) < e.getValue())) {
        for (var record : out.poll(Duration.ofMillis(100))) {
          Row r = JSON.readValue(record.value(), Row.class);
          checksum += weight(Long.parseLong(r.key().substring("user-".length())), r.end()) * r.sum();
          rows++;
        }
      }
    }
    for (long i = 0; i < n; i++) expected += weight(Long.remainderUnsigned(mix(i), keys), ((EPOCH + i / 100) / WINDOW + 1) * WINDOW) * (i & 1023);
    System.out.printf(Locale.ROOT, "kafka-window n=%d keys=%d grace=%d shuffle=%b rows=%d late=%d checksum=%016x expected=%016x run=%.2fs tasks=%s cpu=%.2fus/rec rate=%.0f/s%n",
        n, keys, grace, shuffle, rows, late, checksum, expected, seconds, tasks, cpu * 1e6 / n, n / seconds);
    return checksum == expected;
  }

  /** Saves the wait for the commit interval at the end of the input. */
  static class CommitAtOnce extends ContextualFixedKeyProcessor<String, Event, Event> {
    @Override public void process(FixedKeyRecord<String, Event> r) { context().forward(r); context().commit(); }
  }

  static void checkAlive(long progress) {
    if (failure != null) throw new IllegalStateException("the job failed", failure);
    if (System.nanoTime() - progress > PATIENCE_NANOS) throw new IllegalStateException("no progress: " + read.sum() + " records read, " + arrived.sum() + " aggregated");
  }

  static KafkaConsumer<byte[], byte[]> consumer(String servers, String topic) {
    var c = new KafkaConsumer<>(Map.of("bootstrap.servers", servers, "isolation.level", "read_committed", "auto.offset.reset", "earliest", "fetch.max.wait.ms", "20"),
        new ByteArrayDeserializer(), new ByteArrayDeserializer());
    c.assign(java.util.stream.IntStream.range(0, PARTITIONS).mapToObj(p -> new TopicPartition(topic, p)).toList());
    return c;
  }

  static <T> Serde<T> json(Class<T> type) {
    ObjectReader reader = JSON.readerFor(type);
    ObjectWriter writer = JSON.writerFor(type);
    return Serdes.serdeFrom(
        (topic, value) -> { try { return writer.writeValueAsBytes(value); } catch (IOException e) { throw new UncheckedIOException(e); } },
        (topic, bytes) -> { try { return reader.<T>readValue(bytes); } catch (IOException e) { throw new UncheckedIOException(e); } });
  }

  static long weight(long key, long end) { return mix(mix(key) + end) | 1; }

  static long mix(long z) {
    z = (z ^ z >>> 30) * 0xbf58476d1ce4e5b9L;
    z = (z ^ z >>> 27) * 0x94d049bb133111ebL;
    return z ^ z >>> 31;
  }

  static long cpu() { return ProcessHandle.current().info().totalCpuDuration().orElseThrow().toNanos(); }
}
