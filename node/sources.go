package node

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/segue-cluster/segue/internal/text/input"
	"github.com/segue-cluster/segue/internal/text/input/yamlfile"
)

// names returns the names of all flags.
func (s *settings) names() []string {
	var names []string

	s.set.VisitAll(func(f *flag.Flag) { names = append(names, f.Name) })

	return names
}

// variables returns the names of all settings that have a variable, in the form of flags.
func (s *settings) variables() []string {
	names := s.names()
	for _, secret := range s.secrets() {
		names = append(names, secret.name)
	}

	return names
}

// lookup finds a setting regardless of case, dashes and underscores. It returns nil for an unknown name.
func (s *settings) lookup(name string) *setting {
	name, ok := input.Match(name, s.names())
	if !ok {
		return nil
	}

	x, _ := s.set.Lookup(name).Value.(*setting)

	return x
}

// suggest returns advice for an unknown flag or key. It prints the suggested name with format, such as "--%s".
func (s *settings) suggest(name, format string) string {
	if secret := s.secret(name); secret != nil {
		return fmt.Sprintf("; use "+format+" or the variable %s", secret.fileSetting(), secret.variable())
	}

	if known, ok := input.Nearest(name, s.names()); ok {
		return fmt.Sprintf("; did you mean "+format+"?", known)
	}

	return ""
}

// readFlags parses the command line. Unlike package flag, it continues after an error.
func (s *settings) readFlags(args []string) error {
	var errs []error

	for len(args) > 0 {
		arg := args[0]
		args = args[1:]
		name, value, hasValue := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		x := s.lookup(name)

		if !hasValue && name != "" && arg[0] == '-' && len(args) > 0 && takesValue(x, args[0]) {
			value = args[0]
			hasValue = true
			args = args[1:]
		}

		switch {
		case arg == "--":
		case name == "" || arg[0] != '-':
			errs = append(errs, fmt.Errorf("unexpected argument %q: all settings are flags, and lists are separated by commas", arg))
		case name == "h", name == "help":
			return flag.ErrHelp
		case x == nil:
			errs = append(errs, fmt.Errorf("unknown flag --%s%s", name, s.suggest(name, "--%s")))
		default:
			errs = append(errs, s.readFlag(x, value, hasValue))
		}
	}

	return errors.Join(errs...)
}

// takesValue reports whether the argument next is the value of the preceding flag x. For an unknown flag, x is
// nil.
func takesValue(x *setting, next string) bool {
	if x == nil {
		return !strings.HasPrefix(next, "-")
	}

	_, err := input.Bool(next)

	return !x.IsBoolFlag() || err == nil
}

func (s *settings) readFlag(x *setting, value string, hasValue bool) error {
	if !hasValue {
		if !x.IsBoolFlag() {
			return fmt.Errorf("--%s needs a value", x.name)
		}

		value = "true"
	}

	s.fromFlag[x.name] = true

	if err := x.Set(value); err != nil {
		return fmt.Errorf("--%s %w", x.name, err)
	}

	return nil
}

// readEnvironment reads the SEGUE_* variables of settings that no flag has set.
func (s *settings) readEnvironment(environ []string) error {
	var errs []error

	for _, kv := range environ {
		key, value, _ := strings.Cut(kv, "=")

		switch name, prefixed := strings.CutPrefix(key, "SEGUE_"); {
		case key == "NOTIFY_SOCKET":
			s.cfg.NotifySocket = value
		case key == "SEGUE_HELM_RELEASE":
			s.cfg.helmRelease = value
		case prefixed:
			errs = append(errs, s.readVariable(key, name, value))
		}
	}

	return errors.Join(errs...)
}

func (s *settings) readVariable(key, name, value string) error {
	if secret := s.secret(name); secret != nil {
		secret.value = &value

		if value != "" {
			s.fromSource[secret.fileSetting()] = true // a variable overrides the configuration file
		}

		return nil
	}

	switch x, text := s.lookup(name), input.Unquote(value); {
	case text == "":
	case x == nil:
		if near, ok := input.Nearest(name, s.variables()); ok {
			return fmt.Errorf("unknown variable %s; did you mean %s?", key, variableOf(near))
		}

		s.ignored.variable(key, text)
	case !s.fromFlag[x.name]:
		s.fromSource[x.name] = true

		if err := x.assign(text, value); err != nil {
			return fmt.Errorf("variable %s: %w", key, err)
		}
	}

	return nil
}

func variableOf(name string) string {
	return "SEGUE_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
}

// readFile reads the YAML file's keys for settings that no flag or variable has set.
func (s *settings) readFile() error {
	if s.configFile == "" {
		return nil
	}

	content, err := os.ReadFile(s.configFile)
	if err != nil {
		return fmt.Errorf("config: %w", err)
	}

	entries, err := yamlfile.Parse(content)
	if err != nil {
		return fmt.Errorf("config %s: %w", s.configFile, err)
	}

	var errs []error

	lines := map[*setting]int{}

	for _, e := range entries {
		x := s.lookup(e.Key)

		switch {
		case x == nil:
			err = fmt.Errorf("unknown setting %q%s", e.Key, s.suggest(e.Key, "%q"))
		case x.name == "config":
			err = errors.New("a configuration file cannot include another one; remove the key \"config\"")
		case lines[x] != 0:
			err = fmt.Errorf("%s is already set in line %d", x.name, lines[x])
		default:
			lines[x] = e.Line
			err = s.readKey(x, e.Value)
		}

		if err != nil {
			errs = append(errs, fmt.Errorf("config %s: line %d: %w", s.configFile, e.Line, err))
		}
	}

	return errors.Join(errs...)
}

func (s *settings) readKey(x *setting, value *yaml.Node) error {
	if s.fromFlag[x.name] || s.fromSource[x.name] {
		return nil
	}

	items := yamlfile.Items(value)
	if len(items) > 1 && x.kind != listSetting && x.kind != customSetting {
		return fmt.Errorf("%s: expected a single value, found a list", x.name)
	}

	for _, item := range items {
		text, err := yamlfile.Scalar(item)
		if err == nil && strings.TrimSpace(text) != "" {
			err = x.assign(text, legacyScalar(item))
		}

		if err != nil {
			return fmt.Errorf("%s: %w", x.name, err)
		}

		if x.name == "cluster" && legacyScalar(item) != s.cfg.Cluster {
			s.cfg.legacyCluster = legacyScalar(item)
		}
	}

	return nil
}
