// Package manyfleets tests what docs/edge.md promises to the operator of many
// fleets, with relays in processes of their own and real NATS servers.
//
//   - The test of the life cycle adds, limits, lists, archives and erases fleets,
//     while the others publish and read. With SLUICE_SLOW=1 it has 1,000 fleets.
//   - The test of cells runs two clusters on one NATS.
//   - BenchmarkCells measures whose events cost a node CPU time.
package manyfleets
