package identity

import (
	"crypto/rand"
	"encoding/base32"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Limits of a cookie.
const (
	// MaxCookieBytes is the length in bytes above which a cookie, or the file
	// that holds it, is refused.
	MaxCookieBytes = 4096

	// MinCookieChars is the minimum length of a user-chosen cookie, in characters.
	MinCookieChars = 16

	// MinCookieBits is the minimum estimated entropy of a user-chosen cookie. At a tenth of a
	// second per guess, 60 bits take billions of core-years.
	//
	// The estimate is conservative, and assumes an attacker who knows common password
	// patterns. Words and names are scored by length, not per letter. Common passwords
	// ("monster", "secret", "password", "cookie", also with digits for letters), years,
	// alphabet and keyboard sequences, and repetitions score almost nothing, and a repeated
	// separator scores one bit. Six unrelated words pass; four do not. Quotations are
	// overestimated.
	MinCookieBits = 60
)

// A Policy says which cookies [ParseCookie] accepts.
type Policy uint8

// The policies.
const (
	// RequireStrong refuses a chosen cookie that is short or cheap to guess.
	RequireStrong Policy = iota

	// AllowWeak skips the check of a cookie's strength. It is for nodes that
	// only listen on the loopback interface; the caller checks that.
	AllowWeak
)

// ErrWeakCookie is returned for a cookie that is too easy to guess. Generate a strong one with
// "segue cookie gen".
var ErrWeakCookie = errors.New("the cookie is weak")

const (
	prefix      = "sc1_"
	randomBytes = 32
	redacted    = "[cookie]"
)

// A Cookie is the secret that the nodes of a cluster share. It formats as a placeholder under every fmt verb that is
// valid for it. The zero Cookie is empty, and [Derive] rejects it.
type Cookie struct {
	secret  string // the random bytes of a generated cookie, the text of a chosen one
	machine bool
}

// GenerateCookie returns the text of a new cookie: "sc1_" and, in lower-case
// base32 without padding, 32 random bytes followed by their checksum.
func GenerateCookie() string {
	random := make([]byte, randomBytes, randomBytes+crc32.Size)
	_, _ = rand.Read(random) // crypto/rand.Read never fails: it ends the program instead

	return prefix + encoding().EncodeToString(appendChecksum(random))
}

// ParseCookie parses a cookie. A generated cookie is recognized by its prefix, is
// case-insensitive, and must have a correct checksum, which detects any single typo or
// adjacent transposition. Any other text is a user-chosen cookie, which must be printable
// UTF-8 without surrounding spaces, and as strong as policy requires. Cookies are compared as
// bytes, without Unicode normalization.
//
// The error never quotes the cookie. It matches [ErrWeakCookie] if the cookie is too weak.
func ParseCookie(text string, policy Policy) (Cookie, error) {
	switch {
	case text == "":
		return Cookie{}, errors.New("the cookie is empty")
	case len(text) > MaxCookieBytes:
		return Cookie{}, fmt.Errorf("the cookie has %d bytes, at most %d are allowed", len(text), MaxCookieBytes)
	case len(text) >= len(prefix) && strings.EqualFold(text[:len(prefix)], prefix):
		return parseGenerated(text)
	}

	if err := checkText(text); err != nil {
		return Cookie{}, err
	}

	if policy != AllowWeak {
		if err := checkStrength(text); err != nil {
			return Cookie{}, err
		}
	}

	return Cookie{secret: text}, nil
}

// IsZero reports whether c is empty.
func (c Cookie) IsZero() bool { return c.secret == "" }

// String returns a placeholder.
func (Cookie) String() string { return redacted }

// Format writes a placeholder, whatever the verb.
func (Cookie) Format(f fmt.State, _ rune) {
	_, _ = f.Write([]byte(redacted)) // Format cannot return an error
}

// LogValue returns a placeholder.
func (Cookie) LogValue() slog.Value { return slog.StringValue(redacted) }

func parseGenerated(text string) (Cookie, error) {
	body := strings.ToLower(text[len(prefix):])

	want := encoding().EncodedLen(randomBytes + crc32.Size)
	if len(body) != want {
		return Cookie{}, fmt.Errorf("the cookie has the prefix %q of a generated cookie but %d characters instead of %d: "+
			"copy it again in full", prefix, len(text), len(prefix)+want)
	}

	raw, err := encoding().DecodeString(body)
	if err != nil || encoding().EncodeToString(raw) != body { // re-encoding checks that the unused bits are 0
		return Cookie{}, fmt.Errorf("the cookie has the prefix %q of a generated cookie but contains a character other than a-z "+
			"and 2-7: check for a typo", prefix)
	}

	random := raw[:randomBytes:randomBytes]
	if string(appendChecksum(random)) != string(raw) {
		return Cookie{}, fmt.Errorf("the cookie has the prefix %q of a generated cookie but a wrong checksum: check for a typo", prefix)
	}

	return Cookie{secret: string(random), machine: true}, nil
}

func checkText(text string) error {
	if !utf8.ValidString(text) {
		return errors.New("the cookie is not valid UTF-8")
	}

	for i, r := range text {
		if !unicode.IsPrint(r) {
			return fmt.Errorf("the cookie has an unprintable character at byte %d", i)
		}
	}

	if text[0] == ' ' || text[len(text)-1] == ' ' {
		return errors.New("the cookie begins or ends with a space")
	}

	return nil
}

func checkStrength(text string) error {
	chars := utf8.RuneCountInString(text)
	if chars < MinCookieChars {
		return fmt.Errorf(`%w: it has %d characters, at least %d are required; generate one with "segue cookie gen"`,
			ErrWeakCookie, chars, MinCookieChars)
	}

	if bits := estimate(text); bits < MinCookieBits {
		return fmt.Errorf(`%w: it has about %.0f bits of entropy, at least %d are required; generate one with "segue cookie gen"`,
			ErrWeakCookie, bits, MinCookieBits)
	}

	return nil
}

// appendChecksum appends the CRC-32C of random, low byte first: in that order
// the code catches every burst of errors of up to 32 bits.
func appendChecksum(random []byte) []byte {
	return binary.LittleEndian.AppendUint32(random, crc32.Checksum(random, crc32.MakeTable(crc32.Castagnoli)))
}

func encoding() *base32.Encoding {
	return base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)
}
