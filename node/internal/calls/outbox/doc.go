// Package outbox delivers messages between processes, in order for each sender and receiver, and turns
// undeliverable ones into dead letters. It also retries timers that may have crashed a node.
package outbox
