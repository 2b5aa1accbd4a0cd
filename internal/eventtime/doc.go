// Package eventtime is the layer of the event time that several subtasks or packages share.
//
//   - alignment: pausing of the sources that are ahead.
//   - frontier: the event time of a source as a whole.
//   - inputtime: the watermark of an operator, from those of its channels.
//   - splittime: the watermarks of splits.
//   - timestamps: which connectors give no timestamps, and which need them.
//   - windowkind: the kinds of windows, and their bounds.
package eventtime
