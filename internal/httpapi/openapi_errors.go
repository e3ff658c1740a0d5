package httpapi

import (
	"reflect"
	"strconv"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/wire/wirejson"
)

// addDeclared adds a response for each HTTP status of the application errors that a kind declares. Segue's own
// errors can have the same status, so each response's anyOf list ends with the generic error schema.
func (d *document) addDeclared(op *operation, decls segue.ErrorDecls) {
	for _, decl := range decls {
		code, status, typ := decl.Describe()
		problem := d.schemas.Output(reflect.TypeFor[admin.Problem]())

		fields := &wirejson.Schema{
			Type:       "object",
			Properties: map[string]*wirejson.Schema{"code": {Type: "string", Enum: []string{string(code)}}},
		}
		if typ != nil {
			fields.Properties["data"] = d.schemas.Output(typ)
		}

		r, known := op.Responses[strconv.Itoa(status)]
		if known {
			r.Description += ", " + string(code)
		} else {
			r = response{
				Description: "Declared errors: " + string(code),
				Content:     content{admin.ProblemType: {Schema: &wirejson.Schema{AnyOf: []*wirejson.Schema{problem}}}},
			}
		}

		s := r.Content[admin.ProblemType].Schema
		s.AnyOf = append(s.AnyOf[:len(s.AnyOf)-1], &wirejson.Schema{AllOf: []*wirejson.Schema{problem, fields}}, problem)
		op.Responses[strconv.Itoa(status)] = r
	}
}
