package membership

import "github.com/segue-cluster/segue/internal/cluster/ownership"

// The codes for what a member reports in its profile.
const (
	Incompatible   Code = "incompatible"    // its release cannot take the cluster's state
	Rejected       Code = "rejected"        // the rollout that its release's nodes started themselves has failed
	LowOnMemory    Code = "low_on_memory"   // it is near its memory limit
	StorageFailing Code = "storage_failing" // its store refuses writes or holds damaged records
	Sick           Code = "sick"            // its links or its store are much slower than those of the others
	NotDurable     Code = "not_durable"     // it stores nothing, unlike other nodes of its release
)

// restrictions flags a member that is not a preferred target for shards.
func restrictions(m *Member, add func(c Code, format string, args ...any)) {
	switch p := m.Profile; {
	case p.Incompatible == "":
	case p.Allowed:
		add(Incompatible, "ready by an operator's override, and parks the state that it cannot read: %s", p.Incompatible)
	default:
		add(Incompatible, "not ready, because it cannot take the cluster's state: %s; "+
			"deploy a compatible release, or override with: segue allow-release %s", p.Incompatible, m.Release)
	}

	if m.Profile.Rejected != "" {
		add(Rejected, "not ready: %s", m.Profile.Rejected)
	}

	if m.Profile.StorageFault != "" {
		add(StorageFailing, "%s", m.Profile.StorageFault)
	}

	if m.Profile.Sick != "" && m.Profile.StorageFault == "" {
		add(Sick, "it leaves its shards and mirrors to other nodes until it recovers: %s", m.Profile.Sick)
	}

	if m.Profile.LowMemory {
		add(LowOnMemory, "it declines incoming shards and mirrors and may refuse new processes; add nodes or raise its memory limit")
	}
}

// volatility flags a host that has no store although others of its release do.
func volatility(t *ownership.Table, m *Member, add func(c Code, format string, args ...any)) {
	if own := t.Members[m.Node]; !own.Hosting || own.Fenced || own.Storage != ownership.StorageNone {
		return
	}

	for _, other := range t.Members {
		if other.Release == m.Release && !other.Fenced && other.Storage != ownership.StorageNone {
			add(NotDurable, "a crash loses its state, unlike that of other nodes of release %s; give all of them the same --durability",
				m.Release)

			return
		}
	}
}
