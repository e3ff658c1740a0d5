// Package querycheck lets package seguetest learn of queries that change state, without an exported option of package node.
package querycheck

// A Hook is embedded in a kind. Its zero value disables the check.
type Hook struct{ report func(error) }

func (h *Hook) hook() *Hook { return h }

// A Kind is a pointer to a value that embeds a [Hook].
type Kind interface{ hook() *Hook }

// Enable makes nodes that are created with k call report after each query that changes the state.
func Enable(k Kind, report func(error)) { k.hook().report = report }

// Reporter returns the function that was passed to [Enable], or nil.
func Reporter(k Kind) func(error) { return k.hook().report }
