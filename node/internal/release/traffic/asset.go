package traffic

import (
	"cmp"
	"mime"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/felixge/httpsnoop"
)

// An asset is a kind of request that is tried on the other release after a 404. Any other 404 may be a refusal, and stands.
type asset uint8

const (
	noAsset  asset = iota
	declared       // the client's release lists its path

	// These are known by their extension. The client chooses that, so the response must confirm it.
	script
	style
	sourceMap
	webAssembly
	font
)

// assetOf classifies a request, given the paths that the client's release declares.
func assetOf(r *http.Request, paths []string) asset {
	switch name := r.URL.Path; {
	case r.ContentLength != 0, r.Method != http.MethodGet && r.Method != http.MethodHead:
		return noAsset
	case name != path.Clean(name), strings.ContainsAny(name, `\;%`): // a router may resolve it to another path
		return noAsset
	case lists(paths, cmp.Or(r.URL.RawPath, name)):
		return declared
	}

	switch path.Ext(r.URL.Path) {
	case ".js", ".mjs":
		return script
	case ".css":
		return style
	case ".map":
		return sourceMap
	case ".wasm":
		return webAssembly
	case ".woff", ".woff2", ".ttf", ".otf", ".eot":
		return font
	}

	return noAsset
}

// sourceMapStart recognizes a source map, which has no media type of its own.
var sourceMapStart = regexp.MustCompile(`^\{\s*"version":\s*3\s*(\}|,\s*"(file|sourceRoot|sources|names|mappings|sections)")`)

// confirmedBy reports whether a response, whose body begins with start, is a public file of this kind.
func (a asset) confirmedBy(header http.Header, start []byte) bool {
	handling := strings.ToLower(strings.Join(slices.Concat(header["Cache-Control"], header["Content-Disposition"]), ","))
	for word := range strings.FieldsFuncSeq(handling, func(r rune) bool { return strings.ContainsRune(",;= ", r) }) {
		if word == "private" || word == "no-store" || word == "attachment" {
			return false
		}
	}

	media, _, _ := mime.ParseMediaType(cmp.Or(header.Get("Content-Type"), http.DetectContentType(start)))

	switch media {
	case "text/javascript", "application/javascript", "application/x-javascript":
		return a == script
	case "text/css":
		return a == style
	case "application/wasm":
		return a == webAssembly
	case "font/woff", "font/woff2", "font/ttf", "font/otf", "application/font-woff", "application/vnd.ms-fontobject":
		return a == font
	}

	return a == sourceMap && sourceMapStart.Match(start)
}

// fetch runs a second try, and answers 404 in place of anything but the asset. Like run, it reports whether it has answered.
func (a asset) fetch(w http.ResponseWriter, r *http.Request, run func(http.ResponseWriter, *http.Request) bool) bool {
	if a == declared {
		return run(w, r)
	}

	// A file that needs a login may be a user's own. A 304 would not show its type, nor a compressed source map its start.
	r = r.Clone(r.Context())
	for _, name := range [...]string{"Authorization", "Cookie", "If-None-Match", "If-Modified-Since"} {
		r.Header.Del(name)
	}

	if a == sourceMap {
		r.Header.Del("Accept-Encoding")
	}

	f := &assetFilter{w: w, asset: a}
	if !run(intercept(w, f, httpsnoop.Hooks{}), r) {
		return false
	}

	f.decide(nil)

	return true
}

// An assetFilter holds the status of a response back until its first bytes show what it is.
type assetFilter struct {
	w     http.ResponseWriter
	asset asset

	status             int
	decided, confirmed bool
}

// WriteHeader implements interceptor.
func (f *assetFilter) WriteHeader(status int) {
	if f.status == 0 && status >= http.StatusOK {
		f.status = status
	}
}

// Write implements interceptor.
func (f *assetFilter) Write(p []byte) (int, error) {
	if len(p) == 0 || !f.decide(p) {
		return len(p), nil
	}

	return f.w.Write(p)
}

func (f *assetFilter) sends() bool { return f.confirmed }

func (*assetFilter) hijacks() bool { return false }

func (f *assetFilter) decide(start []byte) bool {
	if f.decided {
		return f.confirmed
	}

	status := cmp.Or(f.status, http.StatusOK)
	f.decided, f.confirmed = true, status < http.StatusMultipleChoices && f.asset.confirmedBy(f.w.Header(), start)

	if !f.confirmed {
		status = http.StatusNotFound
	}

	f.w.Header().Del("Set-Cookie") // the handler saw no cookies, so it may have begun a session that would replace the client's
	f.w.WriteHeader(status)

	return f.confirmed
}
