package paired

import "strings"

// A Class is a sort of entry point.
type Class uint8

// The classes. A regression of an earlier one is reported first, because the later ones that call it share the regression.
const (
	Handler Class = iota // also a kind's node.Loader or node.OnActivate function
	Route
	RPC
	Live
	Probe // a route, when it is asked about the node rather than the service

	classes = iota
)

// Unnamed stands for the entry points of a class that cannot be told apart. It is part of the wire format.
const Unnamed = "(other)"

// The prefixes are part of the wire format. No kind's name begins with one.
var wording = [classes]struct{ prefix, label, one, many string }{
	Handler: {"", "", "handler", "handlers"},
	Route:   {"/", "route ", "route", "routes"},
	RPC:     {"#rpc ", "rpc ", "RPC method", "RPC methods"},
	Live:    {"#live ", "live ", "live endpoint", "live endpoints"},
	Probe:   {"#probe ", "probe ", "probe", "probes"},
}

// Name returns the name in a [Reading] of an entry point of this class.
func (c Class) Name(own string) string { return wording[c].prefix + own }

// ParseName is the inverse of [Class.Name].
func ParseName(name string) (class Class, own string) {
	for class := Route; class < classes; class++ {
		if own, ok := strings.CutPrefix(name, wording[class].prefix); ok {
			return class, own
		}
	}

	return Handler, name
}

// Display returns a name as operators see it.
func Display(name string) string {
	class, own := ParseName(name)

	return wording[class].label + own
}

// Unlabeled removes the class from a result of [Display].
func Unlabeled(display string) string {
	for class := Route; class < classes; class++ {
		if own, ok := strings.CutPrefix(display, wording[class].label); ok {
			return own
		}
	}

	return display
}
