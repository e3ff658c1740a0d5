package cluster

import (
	"github.com/segue-cluster/segue/cluster/internal/local"
)

// Config configures a [Cluster]. See [local.Config] for its fields.
type Config = local.Config

// The defaults and limits of [Config].
const (
	DefaultLease        = local.DefaultLease
	MinFailoverAfter    = local.MinFailoverAfter
	DefaultFenceAfter   = local.DefaultFenceAfter
	DefaultBalanceAfter = local.DefaultBalanceAfter
	DefaultShards       = local.DefaultShards
)

// ErrOlderVersion is part of Waiting while a node of an older version of Segue runs.
const ErrOlderVersion = local.ErrOlderVersion

// Electable reports whether n is a valid number of voters.
func Electable(n int) bool { return local.Electable(n) }
