package snapshot

// DiscardEventTimeKey is the configuration key whose value becomes Metadata.DiscardLabel.
const DiscardEventTimeKey = "execution.state-recovery.discard-event-time"

// DiscardRemedy ends the warnings about records that are behind a restored watermark.
const DiscardRemedy = "if the timestamps before the restore were wrong, set " + DiscardEventTimeKey + " to a new label, such as today's date"
