package routestats

import (
	"bytes"
	"net/http"
	"net/url"
	"path"
	"strings"
)

// defectOf returns why a client cannot use a response whose status reports a success, or "".
func defectOf(q *request, r *response) string {
	extension := path.Ext(q.path)

	switch {
	case r.broken != "", r.status != http.StatusOK, r.written == 0:
		return r.broken
	case r.complete && r.page.hasHead && !r.page.ended:
		return "the page ends before </html>"
	case !r.complete && !r.flushed && r.mediaType == "text/event-stream":
		return "the events are not flushed"
	case (extension == ".js" || extension == ".mjs") && !strings.Contains(r.mediaType, "script"),
		extension == ".css" && r.mediaType != "text/css":
		return "the Content-Type does not fit the file"
	}

	return ""
}

// A page follows an HTML body, which a failed template cuts short. A minifier may drop the last tag, but then drops </head> too.
type page struct {
	hasHead, ended bool
	tail           [len("</html>")]byte // of the earlier writes
}

func (p *page) scan(b []byte) {
	var buffer [2 * len(p.tail)]byte

	seam := append(append(buffer[:0], p.tail[:]...), b[:min(len(b), len(p.tail))]...)
	has := func(tag string) bool { return bytes.Contains(seam, []byte(tag)) || bytes.Contains(b, []byte(tag)) }

	p.hasHead = p.hasHead || has("</head>")
	p.ended = p.ended || (p.hasHead && has("</html>"))

	if len(b) < len(p.tail) {
		b = seam
	}

	copy(p.tail[:], b[len(b)-len(p.tail):])
}

// diverts reports whether a response redirects the client to something else, such as a login page, or to the same URL again. The
// redirect of a moved resource is permanent, or keeps the last element of the path.
func diverts(q *request, r *response) bool {
	if r.status/100 != 3 || r.status == http.StatusNotModified {
		return false
	}

	to, err := url.Parse(r.location)

	switch {
	case err != nil:
		return true
	case r.status == http.StatusMovedPermanently, r.status == http.StatusPermanentRedirect:
		return to.Path == q.path && to.RawQuery == q.query && (to.Host == "" || to.Host == q.host)
	}

	return path.Base(to.Path) != path.Base(q.path) || path.Clean(to.Path) == path.Clean(q.path)
}
