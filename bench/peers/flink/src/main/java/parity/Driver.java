package parity;

import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import org.apache.flink.api.common.typeinfo.TypeInformation;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.api.java.functions.KeySelector;
import org.apache.flink.runtime.state.VoidNamespace;
import org.apache.flink.runtime.state.VoidNamespaceSerializer;
import org.apache.flink.shaded.jackson2.com.fasterxml.jackson.databind.JsonNode;
import org.apache.flink.streaming.api.datastream.DataStream;
import org.apache.flink.streaming.api.datastream.KeyedStream;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.streaming.api.operators.AbstractStreamOperator;
import org.apache.flink.streaming.api.operators.StreamOperator;
import org.apache.flink.streaming.api.operators.Triggerable;
import org.apache.flink.streaming.api.transformations.OneInputTransformation;
import org.apache.flink.streaming.api.transformations.TwoInputTransformation;
import org.apache.flink.streaming.api.watermark.Watermark;
import org.apache.flink.streaming.runtime.streamrecord.StreamRecord;
import org.apache.flink.streaming.util.AbstractStreamOperatorTestHarness;
import org.apache.flink.streaming.util.KeyedOneInputStreamOperatorTestHarness;
import org.apache.flink.streaming.util.KeyedTwoInputStreamOperatorTestHarness;
import org.apache.flink.util.OutputTag;
import org.apache.flink.util.function.ThrowingConsumer;

/**
 * Takes the operator that the DataStream API has built, and feeds it the actions of a case through Flink's operator
 * test harness. Unlike a job, the harness fixes the order of the records and watermarks of all inputs.
 */
final class Driver {
    static final TypeInformation<Event> EVENTS = Types.POJO(Event.class);
    static final OutputTag<Event> LATE = new OutputTag<>("late", EVENTS);
    static final OutputTag<Event> LATE_SECOND = new OutputTag<>("late second", EVENTS);
    static final OutputTag<String> TIMED_OUT = new OutputTag<>("timed out", Types.STRING);

    private static final KeySelector<Event, Integer> KEY = e -> e.key;

    /** A record that the operator has emitted during the action with the index Action. */
    public record Output(int Action, String Channel, long Time, String Text) {}

    private record Input(ThrowingConsumer<StreamRecord<Event>, Exception> records, ThrowingConsumer<Watermark, Exception> watermarks) {}

    private final JsonNode c;
    private final StreamExecutionEnvironment env = new StreamExecutionEnvironment();
    private final List<Output> outputs = new ArrayList<>();

    Driver(JsonNode c) {
        this.c = c;
    }

    /** Returns a stream to build the operator on. Its source never runs. */
    KeyedStream<Event, Integer> input() {
        return env.fromSequence(0, 0).map(i -> new Event(), EVENTS).keyBy(KEY, Types.INT);
    }

    @SuppressWarnings("unchecked")
    List<Output> run(DataStream<String> result) throws Exception {
        if (result.getTransformation() instanceof TwoInputTransformation<?, ?, ?> t) {
            var operator = ((TwoInputTransformation<Event, Event, String>) t).getOperator();
            try (var h = new KeyedTwoInputStreamOperatorTestHarness<>(operator, KEY, KEY, Types.INT)) {
                feed(h, new Input(h::processElement1, h::processWatermark1), new Input(h::processElement2, h::processWatermark2));
            }
            return outputs;
        }
        var factory = ((OneInputTransformation<Event, String>) result.getTransformation()).getOperatorFactory();
        try (var h = new KeyedOneInputStreamOperatorTestHarness<>(factory, KEY, Types.INT)) {
            feed(h, new Input(h::processElement, h::processWatermark));
        }
        return outputs;
    }

    private void feed(AbstractStreamOperatorTestHarness<String> h, Input... inputs) throws Exception {
        h.setup(Types.STRING.createSerializer(env.getConfig().getSerializerConfig()));
        h.open();
        setTimers(h.getOperator(), c.get("TimersUntil").asLong());
        boolean eachMillisecond = c.get("EachMillisecond").asBoolean();
        long[] watermarks = new long[inputs.length];
        int index = 0;
        for (JsonNode action : c.get("Actions")) {
            int i = action.get("Input").asInt();
            long time = action.get("Time").asLong();
            if (action.has("Record")) {
                inputs[i].records.accept(new StreamRecord<>(event(action.get("Record")), time));
            } else {
                while (eachMillisecond && ++watermarks[i] < time) {
                    inputs[i].watermarks.accept(new Watermark(watermarks[i]));
                }
                inputs[i].watermarks.accept(new Watermark(time));
            }
            take(index, "main", h.getOutput());
            for (OutputTag<?> tag : List.of(LATE, LATE_SECOND, TIMED_OUT)) {
                take(index, tag.getId(), h.getSideOutput(tag));
            }
            index++;
        }
    }

    /** Adds a timer for each key and millisecond to the timer service of a CEP operator. */
    @SuppressWarnings("unchecked")
    private void setTimers(StreamOperator<String> operator, long until) {
        if (until == 0) {
            return;
        }
        var target = (Triggerable<Integer, VoidNamespace>) operator;
        var timers = ((AbstractStreamOperator<String>) operator).getInternalTimerService(
                "watermark-callbacks", VoidNamespaceSerializer.INSTANCE, target);
        for (JsonNode key : c.get("Actions").findValues("Key")) {
            operator.setCurrentKey(key.asInt());
            for (long time = 1; time <= until; time++) {
                timers.registerEventTimeTimer(VoidNamespace.INSTANCE, time);
            }
        }
    }

    private static Event event(JsonNode n) {
        Event e = new Event();
        e.key = n.get("Key").asInt();
        e.id = n.get("ID").asInt();
        e.kind = n.get("Kind").asInt();
        e.value = n.get("Value").asInt();
        return e;
    }

    private void take(int action, String channel, Queue<?> queue) {
        while (queue != null && !queue.isEmpty()) {
            if (queue.poll() instanceof StreamRecord<?> r) {
                outputs.add(new Output(action, channel, r.getTimestamp(), r.getValue().toString()));
            }
        }
    }
}
