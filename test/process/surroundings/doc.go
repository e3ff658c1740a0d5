// Package surroundings tests that real processes outlast mishaps around them: a closed or stalled log,
// signals, removed directories, exhausted file descriptors, and services that hang. It needs the build tag e2e.
package surroundings
