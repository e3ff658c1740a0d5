package httpapi

import (
	"cmp"
	"encoding/json"
	"net/http"
	"reflect"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
)

// A Method is a message or query that the gateway's release handles, for the OpenAPI description.
type Method struct {
	Kind, Name     string
	Query          bool         // the method is read-only, so clients can subscribe to its reply
	Message, Reply reflect.Type // nil if there is no content
	Versions       Form         // of Message and Reply
	Errors         segue.ErrorDecls
}

const describeIntegers = `With "string", 64-bit and big integers in the response are strings, unlike in these schemas`

// describeGateway describes each method of this release with its types. It adds one untyped operation, which
// covers the methods that only other releases have.
func describeGateway(o Options) *document {
	d := newDocument(cmp.Or(o.Version.App, "Segue")+" gateway", cmp.Or(o.Version.Release, segue.Version),
		"Schemas are those of this release. Send the versions with each call so that a later release converts.")
	d.schemas.NullLists = true

	anything := reflect.TypeFor[json.RawMessage]()
	d.addMethod("{kind}/{key}/{message}", "", Method{Query: true, Message: anything, Reply: anything})

	for _, m := range o.Methods {
		d.addMethod(m.Kind+"/{key}/"+m.Name, "."+m.Kind+"."+m.Name, m)
	}

	for _, s := range o.StreamTypes {
		d.addStream(s)
	}

	return d
}

func (d *document) addMethod(path, idSuffix string, m Method) {
	reply := cmp.Or(m.Reply, reflect.TypeFor[*struct{}]())
	name := "any message"

	if m.Name != "" {
		name = m.Name + " of a " + m.Kind
	}

	var message content
	if m.Message != nil {
		message = content{typeJSON: {Schema: d.schemas.Input(m.Message)}}
	}

	call := &operation{
		ID: "call" + idSuffix, Summary: "Call " + name,
		Parameters: append(versionParameters(m, header[uint32](headerMessageVersion, ""), header[uint32](headerReplyVersion, "")),
			header[string](headerRequestID, "Idempotency key of 1 to 128 printable ASCII characters"),
			header[string](headerIdempotencyKey, "Used if there is no "+headerRequestID+"; up to 255 characters"),
			header[string](headerIntegers, describeIntegers),
			header[string](headerTimeout, "How long the node retries, such as 5s; at most 60s")),
		Responses: map[string]response{"200": {Description: "The reply", Content: d.contentOf(reply, typeJSON), Headers: responseHeaders(
			header[string](headerOwner, "Name of the node that ran the call"), header[string](headerToken, "Fencing token"),
		)}},
	}
	if message != nil {
		call.Body = &requestBody{Content: message}
	}

	d.addDeclared(call, m.Errors)
	d.add(http.MethodPost, callPrefix+path, call)

	if !m.Query {
		return
	}

	watch := &operation{
		ID: "watch" + idSuffix, Summary: "Watch " + name,
		Parameters: append(versionParameters(m, query[uint32](paramMessageVersion, ""), query[uint32](paramReplyVersion, "")),
			query[string](paramIntegers, describeIntegers)),
		Responses: map[string]response{"200": {
			Description: `An event with the reply whenever it changes, or an event of type "problem" with an error`,
			Content:     d.contentOf(reply, apiwire.TypeSSE),
			Headers: responseHeaders(header[string](apiwire.HeaderHeartbeat,
				"Interval of the comments that keep the stream alive, such as 5s")),
		}},
	}
	if message != nil {
		watch.Parameters = append(watch.Parameters, parameter{
			Name:        paramMessage,
			In:          "query",
			Description: "The query as JSON",
			Content:     message,
		})
	}

	d.add(http.MethodGet, callPrefix+path, watch)
}

// versionParameters completes the parameters that pin the schema versions of a method.
func versionParameters(m Method, message, reply parameter) []parameter {
	message.Description, reply.Description = "Schema version of the message", "Schema version of the reply"

	if m.Versions.Message != 0 {
		message.Schema.Default = new(int(m.Versions.Message))
	}

	if m.Versions.Reply != 0 {
		reply.Schema.Default = new(int(m.Versions.Reply))
	}

	return []parameter{message, reply}
}
