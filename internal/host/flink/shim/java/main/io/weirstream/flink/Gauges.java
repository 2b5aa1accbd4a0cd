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

    private record Key(String operator, String name) {}

    private static final Key RECORDS_IN = new Key("", "numRecordsIn");

    private final MetricGroup group;
    private final FlinkTask task;
    private final Map<Key, AtomicReference<Object>> values = new HashMap<>();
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
            Object value = f.number() != 0 ? f.text() : (Object) f.number();
            if (key.equals(RECORDS_IN)) {
                // Only tasks that receive no elements send it, so no other thread writes the counter.
                task.recordsIn().inc((Long) value - task.recordsIn().getCount());
            } else if (values.containsKey(key)) {
                values.get(key).set(value);
            } else if (values.size() < LIMIT || key.operator().isEmpty()) {
                register(key, new AtomicReference<>(value));
            } else {
                beyond++;
            }
        }
        omitted.set(beyond);
    }

    private void register(Key key, AtomicReference<Object> value) {
        values.put(key, value);
        if (key.operator().isEmpty()) {
            task.replaceGauge(key.name(), value::get);
        } else {
            group.addGroup(key.operator()).gauge(key.name(), (Gauge<Object>) value::get);
        }
    }
}
