package render

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Format is the value of the --output flag.
type Format string

// Output formats.
const (
	FormatTable Format = "table"
	FormatWide  Format = "wide"
	FormatJSON  Format = "json"
	FormatYAML  Format = "yaml"
	FormatJSONL Format = "jsonl"
)

// Formats lists the names of the output formats.
func Formats() []string {
	return []string{string(FormatTable), string(FormatWide), string(FormatJSON), string(FormatYAML), string(FormatJSONL)}
}

// String implements pflag.Value.
func (f *Format) String() string { return string(*f) }

// Type implements pflag.Value.
func (*Format) Type() string { return "format" }

// Set implements pflag.Value.
func (f *Format) Set(s string) error {
	if !slices.Contains(Formats(), s) {
		return fmt.Errorf("want one of %s", strings.Join(Formats(), ", "))
	}

	*f = Format(s)

	return nil
}

// HumanReadable reports whether f is a table format.
func (f *Format) HumanReadable() bool { return *f == FormatTable || *f == FormatWide }

// EncodeJSON returns v as JSON with a trailing newline.
func EncodeJSON(v any, indent string) ([]byte, error) {
	var buf bytes.Buffer

	enc := json.NewEncoder(&buf)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", indent)

	if err := enc.Encode(v); err != nil {
		return nil, fmt.Errorf("encode: %w", err)
	}

	return escapeJSON(buf.Bytes()), nil
}

// encodeLines writes one line of JSON, or one per element of a list.
func encodeLines(v any) ([]byte, error) {
	b, err := EncodeJSON(v, "")
	if err != nil || !bytes.HasPrefix(b, []byte("[")) {
		return b, err
	}

	var elements []json.RawMessage
	if err := json.Unmarshal(b, &elements); err != nil {
		return nil, fmt.Errorf("encode: %w", err)
	}

	b = nil
	for _, e := range elements {
		b = append(append(b, e...), '\n')
	}

	return b, nil
}

// encodeYAML returns v as YAML, with the field names and order of its JSON. JSON is YAML in flow style, so only
// the style has to change.
func encodeYAML(v any) ([]byte, error) {
	b, err := EncodeJSON(v, "")
	if err != nil {
		return nil, err
	}

	var doc yaml.Node
	if err := yaml.Unmarshal(b, &doc); err != nil {
		return nil, fmt.Errorf("encode: %w", err)
	}

	blockStyle(&doc)

	var buf bytes.Buffer

	enc := yaml.NewEncoder(&buf)
	enc.SetIndent(2)

	if err := enc.Encode(&doc); err != nil {
		return nil, fmt.Errorf("encode: %w", err)
	}

	return escapeJSON(buf.Bytes()), nil // valid YAML: blockStyle double-quotes unprintable text, where \u escapes work as in JSON
}

func blockStyle(n *yaml.Node) {
	if len(n.Content) > 0 || n.Kind == yaml.ScalarNode { // empty lists stay []
		n.Style = 0
	}

	if Printable(n.Value) != n.Value {
		n.Style = yaml.DoubleQuotedStyle
	}

	for _, c := range n.Content {
		blockStyle(c)
	}
}
