package io.weirstream.flink;

import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.flink.metrics.Gauge;
import org.apache.flink.metrics.MetricGroup;

/** Publishes Weir's metrics as the gauges weir.OPERATOR.NAME. One thread updates them. */
final class Gauges {
    /** Flink cannot remove a gauge, and a source can have one for each split that it has ever read. */
    private static final int LIMIT = 2000;

    private record Key(String operator, String name) {}

    private final MetricGroup group;
    private final Map<Key, AtomicLong> values = new HashMap<>();
    private final AtomicLong omitted = new AtomicLong();

    Gauges(MetricGroup operator) {
        group = operator.addGroup("weir");
        group.gauge("omitted_gauges", (Gauge<Long>) omitted::get);
    }

    void update(Frame metrics) {
        long beyond = 0;
        for (Frame.Fields f = metrics.fields(); f.rest().hasRemaining(); ) {
            Key key = new Key(f.text(), f.text());
            long value = f.number();
            if (values.size() < LIMIT || values.containsKey(key)) {
                values.computeIfAbsent(key, this::register).set(value);
            } else {
                beyond++;
            }
        }
        omitted.set(beyond);
    }

    private AtomicLong register(Key key) {
        AtomicLong value = new AtomicLong();
        group.addGroup(key.operator()).gauge(key.name(), (Gauge<Long>) value::get);
        return value;
    }
}
