package sabotage

import "log/slog"

// A Breakpoint is a log handler with which a test pauses a node at a log line. It bypasses the node's log queue,
// so the goroutine that logs blocks for as long as the handler does.
type Breakpoint struct{ slog.Handler }
