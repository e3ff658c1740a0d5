// Package kind holds the definitions of a service's kinds and their handlers, and resolves addresses and messages
// to them. Definitions are immutable and have no runtime state: a component with per-handler state indexes it by
// [FuncID].
package kind
