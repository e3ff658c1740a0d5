package traffic

import (
	"net/http"
	"reflect"
)

// InsideH2C returns the handler that a server's handler runs for each request, and a function that puts another in its place.
//
// The two differ for the result of h2c.NewHandler from golang.org/x/net. That takes over whole connections, so a wrapper around it
// would see none of their requests. Its type is not exported, but its field Handler is.
func InsideH2C(outer http.Handler) (inner http.Handler, replace func(http.Handler) http.Handler) {
	v := reflect.Indirect(reflect.ValueOf(outer))
	if v.Kind() != reflect.Struct || v.Type().PkgPath() != "golang.org/x/net/http2/h2c" {
		return outer, func(h http.Handler) http.Handler { return h }
	}

	copied := reflect.New(v.Type())
	copied.Elem().Set(v)

	field := copied.Elem().FieldByName("Handler")
	if !field.CanSet() || field.Type() != reflect.TypeFor[http.Handler]() {
		return outer, func(h http.Handler) http.Handler { return h }
	}

	inner, _ = reflect.TypeAssert[http.Handler](field)

	return inner, func(h http.Handler) http.Handler {
		field.Set(reflect.ValueOf(h))

		return copied.Interface().(http.Handler)
	}
}
