// Package yamlfile reads hand-written YAML files. Scalars keep the text that was typed, so
// 1.10 and 007 stay what they are, and nothing in a file is ignored silently.
package yamlfile

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/segue-cluster/segue/internal/text/input"
)

// linePrefix matches the indentation and key of a line. Text copied from a web page can have
// no-break spaces there, which YAML does not count as spaces.
var linePrefix = regexp.MustCompile(`(?m)^[ \x{a0}-]*([\w-]+:\x{a0}+)?`)

// An Entry is a key of a mapping with its value, whose aliases are resolved.
type Entry struct {
	Key   string
	Line  int
	Value *yaml.Node
}

// Parse returns the entries of the file's top-level mapping. A second document is an error
// unless it is empty.
func Parse(content []byte) ([]Entry, error) {
	// Replace invalid UTF-8 with U+FFFD, so that a YAML comment in another encoding does not fail the file.
	// [Scalar] rejects values that contain this character.
	text := strings.ToValidUTF8(input.Text(content), string(utf8.RuneError))
	text = linePrefix.ReplaceAllStringFunc(text, strings.NewReplacer("\u00a0", " ").Replace)
	decoder := yaml.NewDecoder(strings.NewReader(text))

	var root *yaml.Node

	for {
		var document yaml.Node

		switch err := decoder.Decode(&document); {
		case errors.Is(err, io.EOF):
			return Entries(root)
		case err != nil:
			return nil, fmt.Errorf("%w; indent with spaces, and quote values that start with [, {, * or @", err)
		case len(document.Content) == 0 || IsNull(document.Content[0]):
		case root != nil:
			return nil, fmt.Errorf(`line %d: a second YAML document starts here; remove the "---" to merge it with the first`,
				document.Line)
		default:
			root = document.Content[0]
		}
	}
}

// IsNull reports whether a value is absent, empty, "~" or "null".
func IsNull(n *yaml.Node) bool {
	return n == nil || (n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null")
}

// Entries returns the entries of a mapping in file order, including merged ones (<<).
func Entries(n *yaml.Node) ([]Entry, error) {
	if IsNull(n) {
		return nil, nil
	}

	if n.Kind != yaml.MappingNode {
		return nil, fmt.Errorf(`line %d: expected lines of the form "key: value", with a space after the colon`, n.Line)
	}

	var values map[string]yaml.Node
	if err := n.Decode(&values); err != nil {
		return nil, fmt.Errorf("invalid mapping: %w", err)
	}

	lines := map[string]int{}
	for pair := range slices.Chunk(n.Content, 2) {
		lines[pair[0].Value] = pair[0].Line
	}

	entries := make([]Entry, 0, len(values))
	for key, value := range values {
		entries = append(entries, Entry{Key: key, Line: cmp.Or(lines[key], value.Line), Value: resolve(&value)})
	}

	slices.SortFunc(entries, func(a, b Entry) int { return cmp.Or(a.Line-b.Line, strings.Compare(a.Key, b.Key)) })

	return entries, nil
}

// Items returns the items of a sequence, or else the value itself, without nulls.
func Items(n *yaml.Node) []*yaml.Node {
	items := []*yaml.Node{n}
	if n.Kind == yaml.SequenceNode {
		items = slices.Clone(n.Content)
	}

	for i, item := range items {
		items[i] = resolve(item)
	}

	return slices.DeleteFunc(items, IsNull)
}

// Scalar returns the text of a single value as it was typed, or "" for null.
func Scalar(n *yaml.Node) (string, error) {
	switch {
	case IsNull(n):
		return "", nil
	case n.Kind != yaml.ScalarNode:
		return "", errors.New("expected a single value, found a nested list or mapping")
	case strings.ContainsRune(n.Value, utf8.RuneError):
		return "", errors.New("the value is not valid UTF-8; save the file as UTF-8")
	}

	return n.Value, nil
}

func resolve(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}

	return n
}
