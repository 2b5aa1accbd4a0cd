// Package contract is the layer of what the engine, the wrappers of sources and package connectortest all ask of a
// connector.
//
//   - ability: the optional interfaces of a source, and their defaults.
//   - misuse: the slips by which a source loses or repeats records.
//   - prior: the output of a job that the destination of a sink already has.
package contract
