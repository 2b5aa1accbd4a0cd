package anchor;

import java.io.IOException;
import java.net.URI;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import org.apache.flink.core.fs.*;
import org.apache.flink.core.fs.local.LocalFileSystem;

/** The imitated object storage of bench/runtime/downtime: 30 ms for a request, 200 MB/s in each direction, and 80 MB/s for one download. */
public class Remote extends LocalFileSystem {
  static final Link UP = new Link(), DOWN = new Link();

  public static class Factory implements FileSystemFactory {
    @Override public String getScheme() { return "remote"; }
    @Override public FileSystem create(URI uri) { return new Remote(); }
  }

  static class Link {
    final AtomicLong bytes = new AtomicLong(), free = new AtomicLong(System.nanoTime());
  }

  /** One request, which waits once for each megabyte. */
  static class Transfer {
    final Link link; final double share; long owed;
    Transfer(Link link, double share) { this.link = link; this.share = share; LockSupport.parkNanos(30_000_000); }
    int add(int n) {
      owed += Math.max(n, 0);
      if (owed >= 1 << 20) pay();
      return n;
    }
    void pay() {
      long took = owed * 5, now = System.nanoTime();
      LockSupport.parkNanos(Math.max(link.free.updateAndGet(t -> Math.max(t, now) + took) - now, (long) (took / share)));
      link.bytes.addAndGet(owed);
      owed = 0;
    }
  }

  @Override public URI getUri() { return URI.create("remote:///"); }
  @Override public boolean isDistributedFS() { return true; }

  @Override public FSDataInputStream open(Path path) throws IOException {
    Transfer t = new Transfer(DOWN, 0.4);
    return new FSDataInputStreamWrapper(super.open(path)) {
      @Override public int read() throws IOException { t.add(1); return super.read(); }
      @Override public int read(byte[] b) throws IOException { return read(b, 0, b.length); }
      @Override public int read(byte[] b, int at, int n) throws IOException { return t.add(super.read(b, at, n)); }
      @Override public void close() throws IOException { t.pay(); super.close(); }
    };
  }

  @Override public FSDataOutputStream create(Path path, WriteMode mode) throws IOException {
    Transfer t = new Transfer(UP, 1);
    return new FSDataOutputStreamWrapper(super.create(path, mode)) {
      @Override public void write(byte[] b) throws IOException { write(b, 0, b.length); }
      @Override public void write(byte[] b, int at, int n) throws IOException { super.write(b, at, t.add(n)); }
      @Override public void close() throws IOException { t.pay(); super.close(); }
    };
  }
}
