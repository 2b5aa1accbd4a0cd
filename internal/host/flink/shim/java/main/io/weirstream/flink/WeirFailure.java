package io.weirstream.flink;

import org.apache.flink.runtime.execution.SuppressRestartsException;

/** An error whose message is complete. It has no stack trace, which would only show the shim. */
final class WeirFailure extends Exception {
    private static final long serialVersionUID = 1;

    WeirFailure(String message) {
        super(message, null, true, false);
    }

    /** Returns a failure after which Flink does not restart the job. */
    static RuntimeException fatal(String message) {
        return new SuppressRestartsException(new WeirFailure(message));
    }

    /** Returns the failure that a FAILED frame describes. */
    static Exception of(Frame failed) {
        Frame.Fields fields = failed.fields();
        boolean fatal = fields.number() != 0;
        return fatal ? fatal(fields.text()) : new WeirFailure(fields.text());
    }
}
