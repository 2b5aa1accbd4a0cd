package parity;

import java.time.Duration;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.shaded.jackson2.com.fasterxml.jackson.databind.JsonNode;
import org.apache.flink.streaming.api.datastream.DataStream;
import org.apache.flink.streaming.api.datastream.KeyedStream;
import org.apache.flink.streaming.api.functions.co.ProcessJoinFunction;
import org.apache.flink.util.Collector;

/** Builds an inner interval join. The bounds are in milliseconds. */
final class IntervalJoins {
    static DataStream<String> apply(KeyedStream<Event, Integer> first, KeyedStream<Event, Integer> second, JsonNode spec) {
        var join = first.intervalJoin(second)
                .between(Duration.ofMillis(spec.get("Lower").asLong()), Duration.ofMillis(spec.get("Upper").asLong()))
                .sideOutputLeftLateData(Driver.LATE)
                .sideOutputRightLateData(Driver.LATE_SECOND);
        if (spec.get("LowerExclusive").asBoolean()) {
            join = join.lowerBoundExclusive();
        }
        if (spec.get("UpperExclusive").asBoolean()) {
            join = join.upperBoundExclusive();
        }
        return join.process(new Describe(), Types.STRING);
    }

    private static final class Describe extends ProcessJoinFunction<Event, Event, String> {
        @Override
        public void processElement(Event a, Event b, Context context, Collector<String> out) {
            out.collect(a.id + " " + b.id);
        }
    }
}
