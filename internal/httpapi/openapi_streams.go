package httpapi

import (
	"net/http"
	"reflect"

	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
)

const describeAfter = "Cursor after which to start, by default with the oldest event; the header Last-Event-ID overrides it"

// A Stream is an event stream of the gateway's release, for the OpenAPI description.
type Stream struct {
	Kind, Name string
	Event      reflect.Type
	Version    uint32
}

func (d *document) addStream(s Stream) {
	eventVersion := query[uint32](paramEventVersion, "Schema version of the events")
	eventVersion.Schema.Default = new(int(s.Version))

	d.add(http.MethodGet, apiwire.StreamPrefix+s.Kind+"/{key}/"+s.Name, &operation{
		ID: "follow." + s.Kind + "." + s.Name, Summary: "Follow " + s.Name + " of a " + s.Kind,
		Parameters: append(versionParameters(Method{}, query[uint32](paramMessageVersion, ""), query[uint32](paramReplyVersion, "")),
			eventVersion, query[string](paramAfter, describeAfter), query[string](paramIntegers, describeIntegers),
			query[string](paramQuery, "A query whose answer is sent first, and again after each gap or reset"),
			query[string](paramMessage, "The message of that query as JSON"),
			query[string](paramMember, "Attaches the connection to the process under this name")),
		Responses: map[string]response{"200": {
			Description: `Events with their cursors as IDs, and events of the types "answer", "gap", "reset" and "problem"`,
			Content:     d.contentOf(s.Event, apiwire.TypeSSE),
			Headers: responseHeaders(header[string](apiwire.HeaderHeartbeat,
				"Longest interval between two events or comments, such as 5s")),
		}},
	})
}
