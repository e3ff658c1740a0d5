package input

import (
	"fmt"
	"math/big"
	"regexp"
	"strings"
	"time"
)

var (
	decimalNumber  = regexp.MustCompile(`^[+-]?\d+(_\d+)*(\.\d*)?([eE][+-]?\d{1,2})?$`)
	prefixedNumber = regexp.MustCompile(`^[+-]?0[xXoObB][0-9a-fA-F_]+$`)
	quantity       = regexp.MustCompile(`^(\d+\.?\d*|\.\d+)\s*(\pL*)\s*`)
)

// Integer parses a whole number. Leading zeros do not make it octal; the prefixes 0x, 0o
// and 0b, underscores and forms such as 3.0 and 1e3 are accepted.
func Integer(text string) (*big.Int, error) {
	switch s := strings.TrimSpace(text); {
	case decimalNumber.MatchString(s):
		if r, ok := new(big.Rat).SetString(strings.ReplaceAll(s, "_", "")); ok && r.IsInt() && !groupsThousands(s) {
			return r.Num(), nil
		}
	case prefixedNumber.MatchString(s):
		if n, ok := new(big.Int).SetString(s, 0); ok {
			return n, nil
		}
	}

	return nil, fmt.Errorf("%q is not a whole number", text)
}

// groupsThousands reports whether the point in s could be a thousands separator, as in 1.000.
func groupsThousands(s string) bool { return strings.HasSuffix(s, ".000") }

// Bool parses true, yes, on, 1 and their opposites, in any case.
func Bool(text string) (bool, error) {
	switch strings.ToLower(strings.TrimSpace(text)) {
	case "true", "t", "yes", "y", "on", "1", "enabled":
		return true, nil
	case "false", "f", "no", "n", "off", "0", "disabled":
		return false, nil
	}

	return false, fmt.Errorf("%q is not true or false", text)
}

// Duration parses what [time.ParseDuration] does, and also days (24 h), weeks, spelled-out
// units and spaces: "1d12h", "30 s", "5 minutes". Only zero may lack a unit.
func Duration(text string) (time.Duration, error) {
	s := strings.TrimSpace(text)
	if d, err := time.ParseDuration(s); err == nil {
		return d, nil
	}

	n, ok := sum(s, durationUnit)
	if !ok {
		return 0, fmt.Errorf("%q is not a duration, as in 30s or 5m", text)
	}

	return time.Duration(n), nil
}

func durationUnit(name string) int64 {
	if name == "M" {
		return 0 // ambiguous: minutes or months
	}

	var unit time.Duration

	switch strings.ToLower(name) {
	case "ns":
		unit = time.Nanosecond
	case "us", "µs", "μs":
		unit = time.Microsecond
	case "ms", "msec", "millisecond", "milliseconds":
		unit = time.Millisecond
	case "s", "sec", "secs", "second", "seconds":
		unit = time.Second
	case "m", "min", "mins", "minute", "minutes":
		unit = time.Minute
	case "h", "hr", "hrs", "hour", "hours":
		unit = time.Hour
	case "d", "day", "days":
		unit = 24 * time.Hour
	case "w", "week", "weeks":
		unit = 7 * 24 * time.Hour
	}

	return int64(unit)
}

// Size parses a number of bytes with an optional unit. As in Kubernetes, K, M and G (or KB,
// MB and GB) are powers of 1000, and Ki, Mi and Gi (or KiB, MiB and GiB) powers of 1024.
func Size(text string) (int64, error) {
	s := strings.TrimSpace(text)
	if n, err := Integer(s); err == nil && n.Sign() >= 0 && n.IsInt64() {
		return n.Int64(), nil
	}

	if m := quantity.FindStringSubmatch(s); m != nil && m[0] == s && m[2] != "" {
		if n, ok := sum(s, sizeUnit); ok {
			return n, nil
		}
	}

	return 0, fmt.Errorf("%q is not a size, as in 512KiB or 4MiB", text)
}

func sizeUnit(name string) int64 {
	return map[string]int64{
		"": 1, "k": 1e3, "m": 1e6, "g": 1e9, "t": 1e12, "ki": 1 << 10, "mi": 1 << 20, "gi": 1 << 30, "ti": 1 << 40,
	}[strings.TrimSuffix(strings.ToLower(name), "b")]
}

// sum adds up a sequence of numbers with units. An unknown unit has the factor 0.
func sum(s string, factor func(unit string) int64) (int64, bool) {
	total := new(big.Rat)

	for first := true; first || s != ""; first = false {
		m := quantity.FindStringSubmatch(s)
		if m == nil {
			return 0, false
		}

		n, ok := new(big.Rat).SetString(m[1])
		if !ok || factor(m[2]) == 0 {
			return 0, false
		}

		total.Add(total, n.Mul(n, big.NewRat(factor(m[2]), 1)))
		s = s[len(m[0]):]
	}

	whole := new(big.Int).Quo(total.Num(), total.Denom())

	return whole.Int64(), whole.IsInt64()
}

// List splits text at commas and line ends, trims the items and drops empty ones.
func List(text string) []string {
	var items []string

	for item := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ',' || r == '\n' }) {
		item = strings.TrimSpace(item)
		if item != "" {
			items = append(items, item)
		}
	}

	return items
}

// Unquote trims text and removes one pair of enclosing quotes, which "docker run --env-file"
// leaves in a variable's value.
func Unquote(text string) string {
	s := strings.TrimSpace(text)
	if len(s) >= 2 && (s[0] == '"' || s[0] == '\'') && strings.IndexByte(s[1:], s[0]) == len(s)-2 {
		return s[1 : len(s)-1]
	}

	return s
}
