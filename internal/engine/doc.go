// Package engine is the layer that runs one attempt of a job, on any host.
//
//   - coord: the checkpoint coordinator.
//   - graph: the operators and edges of a job, and their division into stages.
//   - liveread: reads of keyed state and of served tables from outside the job.
//   - localcopy: the copy of the newest checkpoint on the local disk.
//   - master: the start of an attempt, enumerators and committers.
//   - recovery: the ledger and the choice of the snapshot to restore.
//   - reprocess: the event times at which one job replaces another.
//   - settings: the settings that apply to a whole job, and their defaults.
//   - stage: the loop of a subtask, with batches, watermarks, barriers and back-pressure.
//   - stall: the detection of event time that does not advance.
//   - worker: the construction, restore and snapshots of a subtask.
package engine
