// Package codec encodes messages and replies in the schema version that their reader knows, and bounds
// what is decoded from peers.
package codec
