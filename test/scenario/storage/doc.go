// Package storage tests how whole clusters keep state, mostly in simulated time. A file's prefix names its subject:
//
//   - admission: no shard opens on an incomplete copy.
//   - distance: the round trips of the operations that visit every process.
//   - fullstop: stops and restarts of all nodes of a production cluster.
//   - passivation: durable processes that leave memory.
//   - production: the default protection and the forecast of losses.
package storage
