package kafka

// otherClusterWarning is for a source with a pattern. A source that names a recreated topic fails instead.
const otherClusterWarning = "all topics of the Kafka source's pattern seem to be recreated, so it reads them " +
	"from their beginning; this may be another cluster. If it is a mirror, stop the job, and give the source " +
	"another id and kafka.StartAt(kafka.Committed(GROUP)): " +
	"see \"Move to a mirrored cluster\" in docs/reference/kafka.md"

// allRecreated reports whether a topic that the source knows has another id, and no topic has kept its id.
func (e *enumerator) allRecreated(d *discovery) (recreated bool) {
	for _, k := range e.known.All() {
		t, exists := d.topics[k.Topic]
		if exists && !isRecreated(k.TopicID, t.ID) {
			return false
		}
		recreated = recreated || exists
	}
	return recreated
}
