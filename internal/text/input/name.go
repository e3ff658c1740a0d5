package input

import "strings"

// Fold normalizes the case and separators of a name: data-dir, data_dir and dataDir fold alike.
func Fold(name string) string {
	return strings.ToLower(strings.NewReplacer("-", "", "_", "", " ", "").Replace(strings.TrimSpace(name)))
}

// Match returns the known name that equals name or, failing that, folds like it.
func Match(name string, known []string) (match string, found bool) {
	folded := Fold(name)

	for _, k := range known {
		if k == name {
			return k, true
		}

		if !found && Fold(k) == folded {
			match, found = k, true
		}
	}

	return match, found
}

// Nearest returns the known name that is at most two typing errors away from name.
func Nearest(name string, known []string) (best string, found bool) {
	least := 3
	name = strings.ToLower(strings.ReplaceAll(name, "_", "-"))

	for _, k := range known {
		// Fewer than a third of the characters may differ, because two edits can turn a short name into an
		// unrelated one.
		if d := distance(name, strings.ToLower(strings.ReplaceAll(k, "_", "-"))); d < least && 3*d < len(k) {
			best = k
			least = d
			found = true
		}
	}

	return best, found
}

// distance is the optimal string alignment distance: the number of insertions, deletions, substitutions and swaps
// of neighbors between a and b.
func distance(a, b string) int {
	before := make([]int, len(b)+1)
	last := make([]int, len(b)+1)
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}

	for i := range len(a) {
		before, last, row = last, row, before
		row[0] = i + 1

		for j := range len(b) {
			cost := last[j]
			if a[i] != b[j] {
				cost++
			}

			if i > 0 && j > 0 && a[i] == b[j-1] && a[i-1] == b[j] {
				cost = min(cost, before[j-1]+1)
			}

			row[j+1] = min(cost, row[j]+1, last[j+1]+1)
		}
	}

	return row[len(b)]
}
