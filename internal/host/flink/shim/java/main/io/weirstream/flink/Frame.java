package io.weirstream.flink;

import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import org.apache.flink.runtime.operators.coordination.OperatorEvent;

/**
 * A frame of the protocol that the Go package internal/host/remote/frame defines. A frame also travels
 * between a coordinator and its operator, as an event.
 */
record Frame(int type, byte[] body) implements OperatorEvent {
    static final int VERSION = 2;

    static final int HELLO = 1;
    static final int ELEMENT = 2;
    static final int CREDIT = 3;
    static final int ALIGNED = 4;
    static final int PASSED = 5;
    static final int ABANDONED = 6;
    static final int DONE = 7;
    static final int CONTROL = 8;
    static final int METRICS = 9;
    static final int FAILED = 10;
    static final int BEGIN = 11;
    static final int RECORDED = 12;
    static final int WANT = 13;
    static final int UNAVAILABLE = 14;
    static final int CARRIER = 15;
    static final int LOADED = 16;
    static final int REFUSED = 17;
    static final int RELEASE = 18;
    static final int ABORTED = 19;
    static final int FINISHED = 20;

    /** Returns a frame with the given fields, each a Number, a Boolean or a String. */
    static Frame of(int type, Object... fields) {
        ByteArrayOutputStream body = new ByteArrayOutputStream();
        for (Object field : fields) {
            if (field instanceof String text) {
                byte[] bytes = text.getBytes(StandardCharsets.UTF_8);
                body.writeBytes(encode(bytes.length));
                body.writeBytes(bytes);
            } else if (field instanceof Boolean flag) {
                body.writeBytes(encode(flag ? 1 : 0));
            } else {
                body.writeBytes(encode(((Number) field).longValue()));
            }
        }
        return new Frame(type, body.toByteArray());
    }

    private static byte[] encode(long number) {
        return ByteBuffer.allocate(Long.BYTES).putLong(number).array();
    }

    static int edge(byte[] element) {
        return ByteBuffer.wrap(element).getInt(0);
    }

    static int target(byte[] element) {
        return ByteBuffer.wrap(element).getInt(8);
    }

    static int records(byte[] element) {
        return ByteBuffer.wrap(element).getInt(12);
    }

    Fields fields() {
        return new Fields(ByteBuffer.wrap(body));
    }

    /**
     * Flink asks this only about an event for a task that has already ended. That task reports its
     * own failure, which a failure about the lost event would hide. Any other loss fails the job.
     */
    @Override
    public boolean isLossTolerant() {
        return true;
    }

    @Override
    public String toString() {
        return "Weir frame of type " + type;
    }

    /** Reads the fields of a body in order. */
    record Fields(ByteBuffer rest) {
        long number() {
            return rest.getLong();
        }

        String text() {
            int length = Math.toIntExact(number());
            String text = new String(rest.array(), rest.position(), length, StandardCharsets.UTF_8);
            rest.position(rest.position() + length);
            return text;
        }
    }
}
