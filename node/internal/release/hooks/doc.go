// Package hooks runs a release's rollout hooks: Go functions and HTTP requests that change
// systems outside the cluster before the first move, after the end, or after a rollback.
//
// Each hook of a rollout has a record in the replicated log. The node that starts the rollout
// writes it as pending; a node of the hook's release claims it by compare-and-swap, runs it and
// stores the outcome. If that node dies, another one claims the record. A hook therefore runs at
// least once, and an attempt can overlap with one that was abandoned.
//
// A [Webhook] reports rollbacks, losses and failed hooks through the same HTTP code.
package hooks
