package io.weirstream.flink;

import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.ByteChannel;

/** The socket to a child. One thread may read while another writes, and any thread may close. */
final class Connection implements AutoCloseable {
    private static final int BUFFER_BYTES = 128 << 10;
    private static final int MAX_BODY = 1 << 30;

    private final ByteChannel channel;
    // The channel copies heap buffers through a direct buffer of the thread, which ends with it.
    private final ByteBuffer in = ByteBuffer.allocate(BUFFER_BYTES).flip();
    private final ByteBuffer out = ByteBuffer.allocate(BUFFER_BYTES);

    Connection(ByteChannel channel) {
        this.channel = channel;
    }

    /** Blocks until a frame has arrived. */
    Frame read() throws IOException {
        while (in.remaining() < Integer.BYTES + 1) {
            fill();
        }
        int size = in.getInt() - 1;
        int type = in.get();
        if (size < 0 || size > MAX_BODY) {
            throw new IOException("a frame of the child has " + size + " bytes");
        }
        byte[] body = new byte[size];
        for (int done = 0; done < size; ) {
            if (!in.hasRemaining()) {
                fill();
            }
            int n = Math.min(in.remaining(), size - done);
            in.get(body, done, n);
            done += n;
        }
        return new Frame(type, body);
    }

    private void fill() throws IOException {
        int n = channel.read(in.compact());
        in.flip();
        if (n < 0) {
            throw new EOFException("the child has closed its socket");
        }
    }

    /** Blocks until the child has taken the frame, which it does without delay. */
    void write(Frame frame) throws IOException {
        byte[] body = frame.body();
        out.clear().putInt(body.length + 1).put((byte) frame.type());
        int done = 0;
        do {
            int n = Math.min(out.remaining(), body.length - done);
            out.put(body, done, n).flip();
            done += n;
            while (out.hasRemaining()) {
                channel.write(out);
            }
            out.clear();
        } while (done < body.length);
    }

    @Override
    public void close() throws IOException {
        channel.close();
    }
}
