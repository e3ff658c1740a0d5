package identity

import (
	"math"
	"strings"
	"unicode"
)

// maxEstimated is the number of characters that estimate considers, which bounds its work.
const maxEstimated = 256

// Guessing costs, in bits. A literal character costs one choice from its class, and a pattern costs the work of
// enumerating patterns of its type.
const (
	lowerBits     = 4.7 // 26 letters
	mixedCaseBits = 1   // extra cost per letter if the text has both cases
	digitBits     = 3.3
	hexBits       = 4
	symbolBits    = 4 // an attacker tries common symbols first
	againBits     = 1 // a symbol that occurred before
	otherBits     = 6 // a symbol outside ASCII

	wordFirstBits = 4   // the first letter of a word
	wordNextBits  = 1.5 // per further letter
	yearBits      = 6.6 // 1940 to 2039, roughly
	sequenceBits  = 5   // a sequence's start and direction
	minPattern    = 3   // minimum length of a repetition or a sequence
)

// commonWords lists, in lower case, the words that an attacker tries first.
const commonWords = "monster secret password cookie segue erlang rabbitmq couchdb changeme change default admin root " +
	"letmein welcome master dragon iloveyou trustno login user guest public private token key hello world foo bar " +
	"insecure demo test example cluster node server service company please docker kubernetes production staging " +
	"development database mnesia system super magic none dummy sample temp pass word shadow sunshine princess football " +
	"baseball superman batman access"

// rows lists the alphabet, the digits and keyboard rows. A sequence follows one of them in either direction.
const rows = "abcdefghijklmnopqrstuvwxyz 01234567890 qwertyuiop qwertzuiop azertyuiop asdfghjkl zxcvbnm yxcvbnm " +
	"1qaz2wsx3edc4rfv5tgb6yhn7ujm !@#$%^&*()_+"

// bigrams are the most common pairs of letters in English. They cover about 95% of the pairs in English text, but
// only a third of those in random letters.
const bigrams = "th he in er an re on at en nd ti es or te of ed is it al ar st to nt ng se ha as ou io le ve co me de " +
	"hi ri ro ic ne ea ra ce li ch ll be ma si om ur ca el ta la ns di fo ho pe ec pr no ct us ac ot il tr ly nc et ut " +
	"ss so rs un lo wa ge ie wh ee wi em ad ol rt po we na ul ni ts mo ow pa im mi ai sh ir su id os iv ia am fi ci vi " +
	"pl ig tu ev ld ry mp fe bl ab gh ty op wo sa ay ex ke fr oo av ag if ap gr od bo sp rd do uc bu " +
	"ei ov by rm ep tt oc fa ef cu rn sc gi da yo cr cl du ga qu ue ff ba ey ls va um pp ua up lu go ht ru ug ds lt pi rc " +
	"rr eg au ck ew mu br bi pt ak pu ui rg ib tl ny ki rk ys ob mm fu ph og ms ye ud mb ip ub oi rl gu dr wn ox"

// estimate returns the approximate work, in bits, of guessing text. It uses dynamic programming to find the
// cheapest way to compose text from characters and patterns. It does not recognize quotations or personal
// information.
func estimate(text string) float64 {
	s := newScan(text)

	cheapest := make([]float64, len(s.runes)+1)
	for i := range cheapest[1:] {
		cheapest[i+1] = math.Inf(1)
	}

	for i := range s.runes {
		take := func(n int, bits float64) {
			if n > 0 {
				cheapest[i+n] = min(cheapest[i+n], cheapest[i]+bits)
			}
		}

		take(1, s.literal(i))
		take(s.word(i))
		take(s.year(i))
		take(s.sequence(i))
		take(s.repetition(i))

		for _, w := range s.words {
			if strings.HasPrefix(s.plain[i:], w) {
				take(len(w), math.Log2(float64(len(s.words))))
			}
		}
	}

	return cheapest[len(s.runes)]
}

// scan holds a text in the forms that the pattern matchers need. Each form has one element per character.
type scan struct {
	runes  []rune // the text
	folded []rune // the text in lower case
	lower  string // ASCII in lower case; "\x80" for anything else
	plain  string // lower, with substitutions such as "0" for "o" undone

	words     []string // commonWords, split into words
	mixedCase bool
	hex       bool
}

func newScan(text string) *scan {
	s := &scan{runes: []rune(text), words: strings.Fields(commonWords), hex: true}
	s.runes = s.runes[:min(len(s.runes), maxEstimated)]

	lower := make([]byte, len(s.runes))
	upperSeen := false
	lowerSeen := false
	digitSeen := false

	for i, r := range s.runes {
		s.folded = append(s.folded, unicode.ToLower(r))

		lower[i] = 0x80
		if r < 0x80 {
			lower[i] = strings.ToLower(string(r))[0]
		}

		upperSeen = upperSeen || unicode.IsUpper(r)
		lowerSeen = lowerSeen || unicode.IsLower(r)
		digitSeen = digitSeen || unicode.IsDigit(r)
		s.hex = s.hex && strings.IndexByte("0123456789abcdef-", lower[i]) >= 0
	}

	s.lower = string(lower)
	s.plain = strings.NewReplacer("0", "o", "1", "i", "3", "e", "4", "a", "5", "s", "7", "t", "@", "a", "$", "s", "!", "i").
		Replace(s.lower)
	s.mixedCase = upperSeen && lowerSeen
	s.hex = s.hex && digitSeen && upperSeen != lowerSeen

	return s
}

// literal returns the cost of the character at i on its own.
func (s *scan) literal(i int) float64 {
	r := s.runes[i]

	switch {
	case s.hex && r != '-':
		return hexBits
	case r >= '0' && r <= '9':
		return digitBits
	case unicode.IsLetter(r) && s.mixedCase:
		return lowerBits + mixedCaseBits
	case unicode.IsLetter(r):
		return lowerBits
	case r == ' ' || strings.ContainsRune(string(s.runes[:i]), r):
		return againBits
	case r >= 0x80:
		return otherBits
	}

	return symbolBits
}

// word returns the length and the cost of the word that begins at i. A word is a maximal run of letters, split at
// camel-case boundaries, that resembles natural language. Two letters count only if they stand alone.
func (s *scan) word(i int) (n int, bits float64) {
	if !unicode.IsLetter(s.runes[i]) || (i > 0 && unicode.IsLetter(s.runes[i-1]) && !s.caseBoundary(i)) {
		return 0, 0
	}

	for n = 1; i+n < len(s.runes) && unicode.IsLetter(s.runes[i+n]) && !s.caseBoundary(i+n); n++ {
	}

	alone := (i == 0 || s.runes[i-1] == ' ') && (i+n == len(s.runes) || s.runes[i+n] == ' ')
	if n < 2 || (n == 2 && !alone) || (n > 2 && !s.language(i, n)) {
		return 0, 0
	}

	return n, wordFirstBits + wordNextBits*float64(n-1)
}

// caseBoundary reports whether i is a camel-case boundary: an upper-case letter after a lower-case one.
func (s *scan) caseBoundary(i int) bool {
	return unicode.IsUpper(s.runes[i]) && unicode.IsLower(s.runes[i-1])
}

// language reports whether at least three quarters of the bigrams in the n letters from i are common. A bigram
// with a non-ASCII letter counts as common.
func (s *scan) language(i, n int) bool {
	common := 0

	for j := i; j < i+n-1; j++ {
		if s.runes[j] >= 0x80 || s.runes[j+1] >= 0x80 || strings.Contains(bigrams, s.lower[j:j+2]) {
			common++
		}
	}

	return 4*common >= 3*(n-1)
}

// year returns the length and the cost of a year at i.
func (s *scan) year(i int) (n int, bits float64) {
	if len(s.lower) < i+4 || (s.lower[i:i+2] != "19" && s.lower[i:i+2] != "20") {
		return 0, 0
	}

	for _, c := range s.lower[i+2 : i+4] {
		if c < '0' || c > '9' {
			return 0, 0
		}
	}

	return 4, yearBits
}

// sequence returns the length and the cost of the longest substring at i that follows one of rows.
func (s *scan) sequence(i int) (n int, bits float64) {
	for row := range strings.FieldsSeq(rows) {
		for _, r := range []string{row, reverse(row)} {
			l := max(n, minPattern-1)
			for i+l < len(s.lower) && strings.Contains(r, s.lower[i:i+l+1]) {
				l++
				n = l
			}
		}
	}

	return n, sequenceBits + math.Log2(float64(max(n, 1)))
}

// repetition returns the length and the cost of the longest substring at i that also starts before i. The two may
// overlap: "aaaa" is an "a" and a repetition.
func (s *scan) repetition(i int) (n int, bits float64) {
	for from := range i {
		l := 0
		for i+l < len(s.runes) && s.folded[from+l] == s.folded[i+l] {
			l++
		}

		n = max(n, l)
	}

	if n < minPattern {
		return 0, 0
	}

	return n, 1 + math.Log2(float64(i)) + math.Log2(float64(n))
}

func reverse(s string) string {
	b := []byte(s)
	for i, j := 0, len(b)-1; i < j; i, j = i+1, j-1 {
		b[i], b[j] = b[j], b[i]
	}

	return string(b)
}
