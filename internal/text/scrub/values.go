package scrub

import (
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// minEmbedded is the minimum length of a secret that is masked even inside a word. Shorter secrets are masked only
// as whole words: for the URL parameter step=1, masking every digit 1 would garble the text.
const minEmbedded = 6

// Values masks known secrets in a text that another system may have echoed them in: as they are,
// percent-encoded or with the escapes of a quoted string.
func Values(text string, secrets []string) string {
	var forms []string

	for _, s := range secrets {
		quoted := strconv.Quote(s)
		forms = append(forms, s, url.QueryEscape(s), url.PathEscape(s), quoted[1:len(quoted)-1])
	}

	slices.SortFunc(forms, func(a, b string) int { return len(b) - len(a) }) // longest first: a secret may contain a shorter one

	for _, form := range forms {
		if len(form) >= minEmbedded {
			text = strings.ReplaceAll(text, form, Mask)
		} else if word, err := regexp.Compile(`(^|\W)` + regexp.QuoteMeta(form) + `($|\W)`); err == nil && form != "" {
			for range 2 { // a match consumes the separator that a repetition directly after it needs
				text = word.ReplaceAllString(text, "${1}"+Mask+"${2}")
			}
		}
	}

	return text
}
