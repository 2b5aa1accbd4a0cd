// Package graph is the logical graph of a job: its operators, the edges between them, and
// their division into stages. The package knows no record types; the factories in Node.Body
// and Edge.Body are opaque to it.
//
// Package stream builds a Graph and calls Graph.Validate. A host then calls Graph.Plan with
// the job's parallelism, and Plan.Regions to find the subtasks that must restart together. A cluster
// host also needs a Layout.
//
// Invariants of a valid graph:
//
//   - Nodes are in topological order, so the graph has no cycle.
//   - Ids are unique, and can be used in file names and transactional ids.
//   - Only the head of a stage has inputs from other stages.
//   - Neither a Graph nor a Plan changes once it is built.
package graph
