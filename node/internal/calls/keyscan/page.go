package keyscan

import (
	"context"
	"slices"
)

// Page returns the first keys above after in ascending order, at most limit, and whether there are more.
func (sc *Scanner) Page(ctx context.Context, kind, prefix, after string, limit int) (keys []string, more bool, err error) {
	err = sc.eachKey(ctx, kind, prefix, after, func(key string) bool {
		i, _ := slices.BinarySearch(keys, key)

		keys = slices.Insert(keys, i, key)
		if len(keys) > limit {
			keys, more = keys[:limit], true
		}

		return true
	})

	return keys, more, err
}
