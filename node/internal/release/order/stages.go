package order

import "github.com/segue-cluster/segue/internal/shard/notes"

const all = 100

// shardsFirst returns stages in which the clients follow once all shards have moved. In a partial surge, old nodes stop as the shards
// leave them, so enough clients follow earlier that the remaining ones get at most twice their load.
func shardsFirst(percentages []uint8, staged, partial bool) (list []notes.Stage) {
	clients := uint8(0)

	for _, shards := range percentages {
		goal, begun := 0, len(list)
		if partial || shards == all {
			goal = 2*int(shards) - all
		}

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
