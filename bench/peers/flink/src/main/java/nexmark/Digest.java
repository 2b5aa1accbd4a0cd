package nexmark;

import java.io.Serializable;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.atomic.AtomicLong;
import nexmark.Generator.Auction;
import nexmark.Generator.Bid;
import org.apache.flink.api.connector.sink2.Sink;
import org.apache.flink.api.connector.sink2.SinkWriter;
import org.apache.flink.api.connector.sink2.WriterInitContext;

/** The sink of all queries. It discards the rows, or adds up their hashes as bench/nexmark/digest.go does. */
final class Digest<T> implements Sink<T> {
  interface Hash<T> extends Serializable { long of(T row); }

  // All subtasks run in this JVM.
  static volatile boolean enabled;
  static final AtomicLong ROWS = new AtomicLong(), SUM = new AtomicLong();
  /** The time at which the last subtask saw the end of its input. */
  static volatile long ended;

  private final Hash<T> key, hash;

  /** If key is not null, only the last row of each key counts. */
  Digest(Hash<T> key, Hash<T> hash) {
    this.key = key;
    this.hash = hash;
  }

  @Override public SinkWriter<T> createWriter(WriterInitContext context) {
    return new SinkWriter<>() {
      final boolean digest = enabled;
      final Map<Long, Long> last = new HashMap<>();
      long rows, sum;

      @Override public void write(T row, Context c) {
        if (!digest) return;
        long h = hash.of(row);
        Long old = key == null ? null : last.put(key.of(row), h);
        rows += old == null ? 1 : 0;
        sum += old == null ? h : h - old;
      }

      @Override public void flush(boolean endOfInput) {
        if (!endOfInput) return;
        ROWS.addAndGet(rows);
        SUM.addAndGet(sum);
        ended = System.nanoTime();
      }

      @Override public void close() {}
    };
  }

  static long ints(long h, long... values) {
    for (long v : values) {
      long z = h + v + 0x9e3779b97f4a7c15L;
      z = (z ^ (z >>> 30)) * 0xbf58476d1ce4e5b9L;
      z = (z ^ (z >>> 27)) * 0x94d049bb133111ebL;
      h = z ^ (z >>> 31);
    }
    return h;
  }

  static long texts(long h, String... values) {
    for (String s : values) h = ints(h, s.hashCode());
    return h;
  }

  static long bid(long h, Bid b) { return texts(ints(h, b.auction, b.bidder, b.price, b.dateTime), b.channel, b.url, b.extra); }

  static long auction(long h, Auction a) {
    return texts(ints(h, a.id, a.initialBid, a.reserve, a.dateTime, a.expires, a.seller, a.category), a.itemName, a.description, a.extra);
  }
}
