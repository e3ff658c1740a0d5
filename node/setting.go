package node

import (
	"errors"
	"flag"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/segue-cluster/segue/internal/text/input"
)

// A settingKind selects how a setting's text is normalized. It follows from the flag's Go
// type or, for a string, from the back-quoted placeholder in its usage text.
type settingKind uint8

const (
	textSetting     settingKind = iota
	customSetting               // flag.Func or a flag.Value of our own; set once per item of a YAML list
	durationSetting             // 30s, 1d, 5 minutes
	integerSetting              // decimal despite leading zeros
	sizeSetting                 // integer with the placeholder `size`; 4MiB
	floatSetting
	boolSetting    // also yes, no, on, off
	pathSetting    // placeholder `file`, `directory` or `path`; ~ is the home directory
	addressSetting // placeholder `host:port`; may be an http:// URL
	listSetting    // placeholder ending in "..."; repeated flags add up
)

func kindOf(f *flag.Flag) settingKind {
	getter, ok := f.Value.(flag.Getter)
	if !ok {
		return customSetting
	}

	placeholder, _ := flag.UnquoteUsage(f)

	switch getter.Get().(type) {
	case time.Duration:
		return durationSetting
	case int, int64, uint, uint64:
		if placeholder == "size" {
			return sizeSetting
		}

		return integerSetting
	case float64:
		return floatSetting
	case bool:
		return boolSetting
	case string:
	default:
		return customSetting
	}

	switch {
	case strings.HasSuffix(placeholder, "..."):
		return listSetting
	case placeholder == "file", placeholder == "directory", placeholder == "path":
		return pathSetting
	case placeholder == "host:port":
		return addressSetting
	}

	return textSetting
}

// A setting wraps a flag's value and normalizes the text that it is set to.
type setting struct {
	flag.Value

	name   string
	kind   settingKind
	loader *settings
	items  []string // the items of a listSetting so far
}

// String returns the value. Package flag also calls it on a zero setting.
func (s *setting) String() string {
	if s.Value == nil {
		return ""
	}

	return s.Value.String()
}

// IsBoolFlag reports whether the flag may be given without a value.
func (s *setting) IsBoolFlag() bool {
	b, ok := s.Value.(interface{ IsBoolFlag() bool })

	return ok && b.IsBoolFlag()
}

// Set implements [flag.Value].
func (s *setting) Set(text string) error { return s.assign(text, text) }

// assign sets the value from text. The argument legacy is the same input as Segue 0.1.0 read it, for example 7 for
// the YAML value 007.
func (s *setting) assign(text, legacy string) error {
	s.loader.ignored.value(s.name, text)
	s.loader.assigned[s.name] = true

	normal, err := s.normalize(strings.TrimSpace(text), legacy)
	if err != nil {
		return err
	}

	switch err := s.Value.Set(normal); {
	case err == nil:
		return nil
	case s.kind == integerSetting, s.kind == sizeSetting:
		return fmt.Errorf("%q is out of range", text)
	case s.kind == floatSetting:
		return fmt.Errorf("%q is not a number, as in 0.5", text)
	default:
		return err
	}
}

func (s *setting) normalize(text, legacy string) (string, error) {
	switch s.kind {
	case durationSetting:
		d, err := input.Duration(text)

		return d.String(), err
	case integerSetting:
		n, err := input.Integer(text)

		return n.String(), err
	case sizeSetting:
		n, err := input.Size(text)

		return strconv.FormatInt(n, 10), err
	case boolSetting:
		b, err := input.Bool(text)

		return strconv.FormatBool(b), err
	case pathSetting:
		return s.path(text, legacy)
	case addressSetting:
		if rest, ok := strings.CutPrefix(text, "http://"); ok {
			return strings.TrimSuffix(rest, "/"), nil
		}
	case listSetting:
		s.items = append(s.items, input.List(text)...)

		return strings.Join(s.items, ","), nil
	case textSetting, customSetting, floatSetting:
	}

	return text, nil
}

// path expands "~", which Segue 0.1.0 did not. If a file or directory exists at legacy, the path that 0.1.0 used,
// it stays in use, because it may hold a node's state.
func (s *setting) path(text, legacy string) (string, error) {
	path, ok := input.ExpandHome(text, s.loader.home)
	if path != legacy {
		if _, err := os.Lstat(legacy); err == nil { //nolint:gosec // the path comes from the operator, who is trusted
			s.loader.legacyPaths = append(s.loader.legacyPaths, legacyPath{setting: s.name, used: legacy, intended: path})

			return legacy, nil
		}
	}

	if !ok {
		return "", errors.New("cannot expand ~ because HOME is not set; use an absolute path")
	}

	return path, nil
}

// withGossipPort adds the default gossip port to a host name or IP address that has no port.
func withGossipPort(addr string) string {
	host := strings.TrimSuffix(strings.TrimPrefix(addr, "["), "]")
	if _, err := netip.ParseAddr(host); err != nil && (strings.ContainsAny(addr, ":/[] ") || strings.Trim(addr, "0123456789") == "") {
		return addr
	}

	_, port, _ := strings.Cut(DefaultBind, ":")

	return net.JoinHostPort(host, port)
}
