// Package router delivers a request to the owner of its process, locally or over RPC. It retries under
// the same sequence number while ownership changes, and stops resending a request that may have
// crashed two owners.
package router
