package io.weirstream.flink;

import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.flink.metrics.Gauge;
import org.apache.flink.metrics.MetricGroup;

/**
 * Publishes Weir's metrics as the gauges weir.OPERATOR.NAME. A metric without an operator replaces
 * the task's own, which would describe only the shim. One thread updates them.
 */
final class Gauges {
    /** Flink cannot remove a gauge, and a source can have one for each split that it has ever read. */
    private static final int LIMIT = 2000;

    /** The types of values other than integers. Only the gauges and histograms of functions are floats. */
    private static final long TEXT = 1;
    private static final long FLOAT = 2;

    private record Key(String operator, String name) {}

    private static final Key RECORDS_IN = new Key("", "numRecordsIn");

    private final MetricGroup group;
    private final FlinkTask task;
    private final Map<Key, AtomicReference<Object>> values = new HashMap<>();
    /** These have a limit of their own, so that they cannot displace a later gauge, such as a watermark. */
    private final Map<Key, AtomicReference<Object>> valuesOfFunctions = new HashMap<>();
    private final AtomicLong omitted = new AtomicLong();

    Gauges(MetricGroup operator, FlinkTask task) {
        this.task = task;
        group = operator.addGroup("weir");
        group.gauge("omitted_gauges", (Gauge<Long>) omitted::get);
    }

    void update(Frame metrics) {
        long beyond = 0;
        for (Frame.Fields f = metrics.fields(); f.rest().hasRemaining(); ) {
            Key key = new Key(f.text(), f.text());
            long type = f.number();
            Object value = read(type, f);
            Map<Key, AtomicReference<Object>> known = type == FLOAT ? valuesOfFunctions : values;
            if (key.equals(RECORDS_IN)) {
                // Only tasks that receive no elements send it, so no other thread writes the counter.
                task.recordsIn().inc((Long) value - task.recordsIn().getCount());
            } else if (known.containsKey(key)) {
                known.get(key).set(value);
            } else if (known.size() < LIMIT || key.operator().isEmpty()) {
                known.put(key, new AtomicReference<>(value));
                register(key, known.get(key));
            } else {
                beyond++;
            }
        }
        omitted.set(beyond);
    }

    private static Object read(long type, Frame.Fields f) {
        if (type == TEXT) {
            return f.text();
        }
        if (type == FLOAT) {
            return Double.longBitsToDouble(f.number());
        }
        return f.number();
    }

    private void register(Key key, AtomicReference<Object> value) {
        if (key.operator().isEmpty()) {
            task.replaceGauge(key.name(), value::get);
        } else {
            group.addGroup(key.operator()).gauge(key.name(), (Gauge<Object>) value::get);
        }
    }
}
