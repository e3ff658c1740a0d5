// Package wake signals a goroutine without blocking.
package wake
