package disposal_test

import (
	"testing"

	"github.com/segue-cluster/segue/internal/shard/disposal"
)

func TestJudge(t *testing.T) {
	t.Parallel()

	type (
		old  = disposal.Copy
		next = disposal.Successor
	)

	for name, c := range map[string]struct {
		old             old
		next            next
		consented, want bool
	}{
		"no evidence":                 {},
		"empty":                       {old: old{Empty: true}, next: next{Lossy: true}, want: true},
		"discarded":                   {next: next{Lossy: true}, consented: true, want: true},
		"superseded":                  {next: next{Admitted: true}, want: true},
		"not admitted":                {next: next{Durable: true}},
		"unaccepted loss":             {next: next{Admitted: true, Lossy: true}},
		"less safe":                   {old: old{Durable: true}, next: next{Admitted: true}},
		"as safe":                     {old: old{Durable: true}, next: next{Admitted: true, Durable: true}, want: true},
		"loss before the copy":        {old: old{Since: 5}, next: next{Admitted: true, Accepted: 5}, want: true},
		"accepted, never listed":      {old: old{Since: 5}, next: next{Admitted: true, Accepted: 6}},
		"accepted before the list":    {old: old{Since: 5, Listed: 6}, next: next{Admitted: true, Accepted: 6}},
		"accepted after the list":     {old: old{Since: 5, Listed: 6}, next: next{Admitted: true, Accepted: 7}, want: true},
		"unaccepted loss before it":   {old: old{Since: 5}, next: next{Admitted: true, Lossy: true, Lost: 5}, want: true},
		"unaccepted loss after it":    {old: old{Since: 5}, next: next{Admitted: true, Lossy: true, Lost: 6}},
		"old loss, accepted later":    {old: old{Since: 5}, next: next{Admitted: true, Accepted: 9, Lost: 4}, want: true},
		"old loss, not admitted":      {old: old{Since: 5}, next: next{Lossy: true, Lost: 4}},
		"old loss, less safe":         {old: old{Since: 5, Durable: true}, next: next{Admitted: true, Lossy: true, Lost: 4}},
		"accepted, but resumed older": {old: old{Since: 5, Listed: 6}, next: next{Admitted: true, Accepted: 7, Older: true}},
		"from a lost branch":          {old: old{Since: 50}, next: next{Admitted: true, Accepted: 7, Lost: 6, Index: 9}},
		"newer, but discarded":        {next: next{Admitted: true, Older: true}, consented: true, want: true},
		"accepted, and another loss":  {old: old{Since: 5, Listed: 6}, next: next{Admitted: true, Accepted: 7, Lossy: true}},
	} {
		if got := disposal.Judge(disposal.Evidence{Copy: c.old, Successor: c.next, Consented: c.consented}).Valid(); got != c.want {
			t.Errorf("%s: Valid() = %t, want %t", name, got, c.want)
		}
	}
}
