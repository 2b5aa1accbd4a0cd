package io.weirstream.flink;

import org.apache.flink.runtime.jobgraph.OperatorID;
import org.apache.flink.runtime.operators.coordination.OperatorCoordinator;
import org.apache.flink.runtime.operators.coordination.OperatorEventDispatcher;
import org.apache.flink.runtime.operators.coordination.OperatorEventHandler;
import org.apache.flink.streaming.api.operators.AbstractStreamOperatorFactory;
import org.apache.flink.streaming.api.operators.ChainingStrategy;
import org.apache.flink.streaming.api.operators.CoordinatedOperatorFactory;
import org.apache.flink.streaming.api.operators.OneInputStreamOperatorFactory;
import org.apache.flink.streaming.api.operators.StreamOperator;
import org.apache.flink.streaming.api.operators.StreamOperatorParameters;

/** Creates the operator and the coordinator of a stage, or those of the master vertex. */
final class OperatorFactory extends AbstractStreamOperatorFactory<byte[]>
        implements OneInputStreamOperatorFactory<byte[], byte[]>, CoordinatedOperatorFactory<byte[]> {
    private static final long serialVersionUID = 1;

    private final JobPlan plan;
    /** The index of the stage, or Relay.MASTER. */
    private final int stage;

    OperatorFactory(JobPlan plan, int stage) {
        this.plan = plan;
        this.stage = stage;
        setChainingStrategy(stage == Relay.MASTER ? ChainingStrategy.ALWAYS : ChainingStrategy.NEVER);
    }

    @Override
    @SuppressWarnings("unchecked") // The caller cannot know the class of the operator.
    public <T extends StreamOperator<byte[]>> T createStreamOperator(
            StreamOperatorParameters<byte[]> parameters) {
        OperatorID id = parameters.getStreamConfig().getOperatorID();
        OperatorEventDispatcher events = parameters.getOperatorEventDispatcher();
        StreamOperator<byte[]> operator =
                stage == Relay.MASTER
                        ? new MasterOperator(parameters)
                        : new StageOperator(parameters, plan, stage, events.getOperatorEventGateway(id));
        events.registerEventHandler(id, (OperatorEventHandler) operator);
        return (T) operator;
    }

    @Override
    @SuppressWarnings("rawtypes") // The signature is Flink's.
    public Class<? extends StreamOperator> getStreamOperatorClass(ClassLoader loader) {
        return stage == Relay.MASTER ? MasterOperator.class : StageOperator.class;
    }

    @Override
    public OperatorCoordinator.Provider getCoordinatorProvider(String name, OperatorID id) {
        return new Provider(id, plan, stage);
    }

    private record Provider(OperatorID id, JobPlan plan, int stage)
            implements OperatorCoordinator.Provider {
        @Override
        public OperatorID getOperatorId() {
            return id;
        }

        @Override
        public OperatorCoordinator create(OperatorCoordinator.Context context) {
            return new Coordinator(Relay.join(plan, stage, context), stage);
        }
    }
}
