// Package watch repeats a query whenever its process changes. Equal subscriptions share one query, and
// owners notify subscribed nodes of changes.
package watch
