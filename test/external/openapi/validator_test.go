package openapi_test

import (
	"bytes"
	"encoding/json"
	"net/http"
	"strconv"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
)

// load parses and validates a description. It closes all object schemas, so that a field that is
// sent but not described fails a check.
func load(t *testing.T, description []byte) *openapi3.T {
	t.Helper()

	doc, err := openapi3.NewLoader().LoadFromData(description)
	if err == nil {
		err = doc.Validate(t.Context())
	}

	if err != nil {
		t.Fatalf("invalid OpenAPI description: %v", err)
	}

	for _, s := range doc.Components.Schemas {
		s.Value.AdditionalProperties.Has = new(false)
	}

	return doc
}

// checkResponse validates a response of op, or each of its lines or events if it is a stream.
func checkResponse(t *testing.T, op *openapi3.Operation, status int, header http.Header, body []byte) {
	t.Helper()

	response := op.Responses.Value(strconv.Itoa(status))
	if response == nil {
		response = op.Responses.Default()
	}

	media := response.Value.Content[header.Get("Content-Type")]
	if media == nil {
		t.Fatalf("%s: status %d with %s is not described", op.OperationID, status, header.Get("Content-Type"))
	}

	if media.Schema.Value.Format == "binary" {
		return
	}

	schema, values := media.Schema.Value, [][]byte{body}
	if schema.Type.Is("array") && header.Get("Content-Type") != "application/json" {
		schema, values = schema.Items.Value, items(body)
	}

	if len(values) == 0 {
		t.Errorf("%s: the stream is empty, so nothing was checked", op.OperationID)
	}

	for _, text := range values {
		var v any

		err := json.Unmarshal(text, &v)
		if err == nil {
			err = schema.VisitJSON(v)
		}

		if err != nil {
			t.Errorf("%s: %.300s does not match the description: %.600v", op.OperationID, text, err)
		}
	}
}

// items returns the JSON values in a stream of lines or of server-sent events.
func items(stream []byte) [][]byte {
	var values [][]byte

	for line := range bytes.Lines(stream) {
		if data, ok := bytes.CutPrefix(line, []byte("data: ")); ok || line[0] == '{' {
			values = append(values, data)
		}
	}

	return values
}

// exampleOf returns a JSON value with every field of a schema that is not recursive.
func exampleOf(s *openapi3.Schema) any {
	switch {
	case len(s.AllOf) > 0:
		return exampleOf(s.AllOf[0].Value)
	case s.Type.Is("object"):
		object := map[string]any{}
		for name, p := range s.Properties {
			object[name] = exampleOf(p.Value)
		}

		return object
	case s.Type.Is("array"):
		return []any{exampleOf(s.Items.Value)}
	case s.Type.Is("boolean"):
		return true
	case s.Type.Is("integer"), s.Type.Is("number"):
		return 1.0
	case s.Format == "date-time":
		return "2026-03-04T10:00:00Z"
	}

	return "text"
}
