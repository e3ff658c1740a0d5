package order

import "github.com/segue-cluster/segue/internal/shard/notes"

const all = 100

// shardsFirst returns stages in which the clients follow once all shards have moved, or earlier as [Facts.earlyClients] demands.
func shardsFirst(f *Facts, staged bool) (list []notes.Stage) {
	percentages, clients := f.Stages, uint8(0)

	for _, shards := range percentages {
		goal, begun := f.earlyClients(int(shards)), len(list)

		for _, p := range percentages {
			if int(clients) < goal && p > clients && (staged || int(p) >= goal) {
				clients = p
				list = append(list, notes.Stage{Shards: shards, Clients: clients})
			}
		}

		if len(list) == begun {
			list = append(list, notes.Stage{Shards: shards, Clients: clients})
		}
	}

	return list
}

// earlyClients returns the least percentage of the clients that follows a percentage of the shards. In a partial surge, old nodes stop
// as the shards leave them. The remaining ones must get at most twice their load, and the routes should be tried before the first
// one stops. The calls of early clients move shards ahead of their stage, which needs memory and mirrors.
func (f *Facts) earlyClients(shards int) int {
	switch {
	case shards == all:
		return all
	case f.Surge == 0, f.NoBake && !f.Returns:
		return 0
	case f.Roomy && shards >= f.Surge:
		return max(f.Surge, 2*shards-all)
	}

	return 2*shards - all
}

// clientsFirst returns stages in which the shards follow once all clients have moved.
func clientsFirst(percentages []uint8, staged bool) (list []notes.Stage) {
	if staged {
		for _, p := range percentages[:len(percentages)-1] {
			list = append(list, notes.Stage{Clients: p})
		}
	}

	for _, p := range percentages {
		list = append(list, notes.Stage{Shards: p, Clients: all})
	}

	return list
}

// Percentages returns what a rollout's record holds for some stages: their shares of the shards, changed as little as it takes to
// make them positive and rising.
func Percentages(stages []notes.Stage) []uint8 {
	list := make([]uint8, len(stages))
	least := uint8(1)

	for i, s := range stages {
		list[i] = min(max(s.Shards, least), uint8(all-(len(stages)-1-i)))
		least = list[i] + 1
	}

	return list
}
