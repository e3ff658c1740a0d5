package httpapi

import (
	"net/http"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
	"github.com/segue-cluster/segue/internal/wire/wirejson"
)

// pathOpenAPI is where the admin API and the gateway each serve their description.
const pathOpenAPI = "/v1/openapi.json"

// A document is an OpenAPI 3.0 description. Version 3.0 is what most code generators read.
type document struct {
	OpenAPI string `json:"openapi"`
	Info    struct {
		Title       string `json:"title"`
		Version     string `json:"version"`
		Description string `json:"description"`
	} `json:"info"`
	Security   []map[string][]string            `json:"security"`
	Paths      map[string]map[string]*operation `json:"paths"`
	Components struct {
		Schemas         map[string]*wirejson.Schema `json:"schemas"`
		SecuritySchemes map[string]securityScheme   `json:"securitySchemes"`
	} `json:"components"`

	schemas wirejson.Schemas
}

type securityScheme struct {
	Type   string `json:"type"`
	Scheme string `json:"scheme"`
}

type operation struct {
	ID         string              `json:"operationId"`
	Summary    string              `json:"summary"`
	ReadOnly   bool                `json:"x-read-only-token,omitempty"` // the read-only token may use it
	Parameters []parameter         `json:"parameters,omitempty"`
	Body       *requestBody        `json:"requestBody,omitempty"`
	Responses  map[string]response `json:"responses"`
}

// A parameter is a path, query or header parameter or, without Name and In, a response header.
type parameter struct {
	Name        string           `json:"name,omitempty"`
	In          string           `json:"in,omitempty"`
	Description string           `json:"description,omitempty"`
	Required    bool             `json:"required,omitempty"`
	Schema      *wirejson.Schema `json:"schema,omitempty"`
	Content     content          `json:"content,omitempty"` // instead of Schema
}

type requestBody struct {
	Content content `json:"content"`
}

type response struct {
	Description string               `json:"description"`
	Headers     map[string]parameter `json:"headers,omitempty"`
	Content     content              `json:"content"`
}

// content maps media types to their schemas.
type content map[string]mediaType

type mediaType struct {
	Schema *wirejson.Schema `json:"schema"`
}

func query[T any](name, description string) parameter {
	return parameter{Name: name, In: "query", Description: description, Schema: new(wirejson.Schemas).Input(reflect.TypeFor[T]())}
}

func header[T any](name, description string) parameter {
	p := query[T](name, description)
	p.In = "header"

	return p
}

func (p parameter) required() parameter {
	p.Required = true

	return p
}

func responseHeaders(headers ...parameter) map[string]parameter {
	byName := map[string]parameter{}
	for _, h := range headers {
		byName[h.Name] = parameter{Description: h.Description, Schema: h.Schema}
	}

	return byName
}

func newDocument(title, version, description string) *document {
	d := &document{OpenAPI: "3.0.3", Paths: map[string]map[string]*operation{}}
	d.Info.Title = title
	d.Info.Version = version
	d.Info.Description = description
	d.Security = []map[string][]string{{"token": {}}, {}} // a listener need not have a token
	d.Components.SecuritySchemes = map[string]securityScheme{"token": {Type: "http", Scheme: "bearer"}}

	return d
}

var pathParameter = regexp.MustCompile(`\{(\w+)\}`)

// add completes an operation with its path parameters and the error response, and adds it.
func (d *document) add(method, path string, op *operation) {
	path = strings.ReplaceAll(path, "...}", "}")

	for _, m := range pathParameter.FindAllStringSubmatch(path, -1) {
		p := query[string](m[1], map[string]string{
			"node": "Name or ID of a node", "revision": `Number of a rollout, or "current"`, "kind": "Kind of process",
			"key": "Key of the process, percent-encoded including slashes", "message": "Name of a message or query",
		}[m[1]]).required()
		p.In = "path"
		op.Parameters = append(op.Parameters, p)
	}

	op.Responses["default"] = response{
		Description: "An error (RFC 9457) with a stable code",
		Headers:     responseHeaders(header[uint32]("Retry-After", "Seconds to wait, if a retry can help")),
		Content:     content{admin.ProblemType: {Schema: d.schemas.Output(reflect.TypeFor[admin.Problem]())}},
	}

	if d.Paths[path] == nil {
		d.Paths[path] = map[string]*operation{}
	}

	d.Paths[path][strings.ToLower(method)] = op
	d.Components.Schemas = d.schemas.Components
}

// contentOf describes a body of type t in each of the media types.
func (d *document) contentOf(t reflect.Type, media ...string) content {
	c := content{}

	for _, m := range media {
		switch m {
		case typeJSON:
			c[m] = mediaType{Schema: d.schemas.Output(t)}
		case apiwire.TypeJSONL, apiwire.TypeSSE:
			// OpenAPI 3.0 cannot describe streams, so follow version 3.2, which treats them as arrays.
			c[m] = mediaType{Schema: &wirejson.Schema{Type: "array", Items: d.schemas.Output(t)}}
		default:
			c[m] = mediaType{Schema: &wirejson.Schema{Type: "string", Format: "binary"}}
		}
	}

	return c
}

// serveDocument serves a description, which is built on first use.
func serveDocument(build func() *document) http.HandlerFunc {
	once := sync.OnceValue(build)

	return func(w http.ResponseWriter, r *http.Request) { writeJSON(w, r, http.StatusOK, once()) }
}

func describeAdmin(routes []route) *document {
	d := newDocument("Segue admin API", segue.Version,
		"Each node answers from its own copy of the Raft log. Later releases may add fields and new values of string fields.")

	for _, r := range routes {
		op := &operation{ID: r.id, Summary: r.summary, ReadOnly: r.viewable(), Parameters: r.query, Responses: map[string]response{
			strconv.Itoa(r.status): {
				Description: http.StatusText(r.status),
				Content:     d.contentOf(r.response, r.media...),
				Headers: responseHeaders(
					header[uint64](headerIndex, "Raft index that the node has applied"),
					header[string](headerLeader, "Name of the leader"),
					header[bool](headerStale, "Set while the node sees no leader"),
				),
			},
		}}

		if r.request == reflect.TypeFor[backupBody]() {
			op.Body = &requestBody{Content: d.contentOf(r.request, backupfile.MediaType)}
		} else if r.request != reflect.TypeFor[none]() {
			op.Body = &requestBody{Content: content{typeJSON: {Schema: d.schemas.Input(r.request)}}}
		}

		if r.method == http.MethodPost {
			op.Parameters = append(op.Parameters, header[string](apiwire.HeaderActor,
				"Percent-encoded name of the caller, for the audit record"))
		}

		d.add(r.method, r.path, op)
	}

	return d
}
