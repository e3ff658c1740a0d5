package dashboard

import (
	"bytes"
	"cmp"
	"context"
	"embed"
	"html/template"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/dashboard/stats"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

//go:embed assets
var assets embed.FS

// policy is the Content-Security-Policy. It lets pages load resources only from this server.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'self'; frame-ancestors 'none'"

// A Source supplies the content of the pages.
type Source interface {
	httpapi.Reader
	Meter
	Inspector

	Members(ctx context.Context) []admin.Member
	Versions(ctx context.Context) []admin.ReleaseVersions
	Quarantined() []admin.Process
}

// A Meter supplies the measurements that the admin API does not have.
type Meter interface {
	// Trend returns the measurements of both releases over the time of a rollout, as far as this node has them.
	Trend(revision segue.Revision) stats.Trend
	// Load returns the statistics of a node since its start, or false if it does not respond.
	Load(ctx context.Context, node segue.NodeID) (stats.Load, bool)
	// Census counts the processes on all nodes that respond.
	Census(ctx context.Context) []stats.Count
}

type site struct {
	src       Source
	log       *slog.Logger
	templates *template.Template
	members   *survey[[]admin.Member]
	versions  *survey[[]admin.ReleaseVersions]
	census    *survey[[]stats.Count]
	trouble   *survey[admin.Trouble]
}

// Pages returns the dashboard and its assets, by path. A nil logger discards errors.
func Pages(src Source, log *slog.Logger) map[string]http.Handler {
	s := &site{
		src: src, log: cmp.Or(log, slog.New(slog.DiscardHandler)),
		templates: template.Must(template.New("").Funcs(template.FuncMap{
			"code": codeWord, "count": phrase.Count, "plural": phrase.Plural[uint64],
			"millis": phrase.Millis, "tone": tone, "runs": phrase.Runs, "alarming": phrase.Alarming, "difference": phrase.Difference,
			"whole": func(n int) uint64 { return uint64(max(n, 0)) }, "lease": leaseWord, "bytes": formatBytes, "latency": formatLatency,
		}).ParseFS(assets, "assets/*.html")),
		members:  newSurvey(everyMove*time.Second, src.Members),
		versions: newSurvey(everyRest*time.Second, src.Versions),
		census:   newSurvey(everyRest*time.Second, src.Census),
		trouble:  newSurvey(everyRest/2*time.Second, src.Trouble),
	}

	return map[string]http.Handler{
		"/":                   viewable(s.serve),
		"/dashboard/page.css": asset("page.css"),
		"/dashboard/page.js":  asset("page.js"),
		"/dashboard/icon.svg": asset("icon.svg"),
	}
}

func (s *site) serve(w http.ResponseWriter, r *http.Request) {
	var b bytes.Buffer

	found, err := s.render(r.Context(), &b, r.URL.Query())
	if err != nil {
		s.log.ErrorContext(r.Context(), "failed to render the dashboard", "err", err)
		http.Error(w, "failed to render the dashboard; see this node's log", http.StatusInternalServerError)

		return
	}

	w.Header().Set("Content-Type", "text/html; charset=utf-8")

	if !found {
		w.WriteHeader(http.StatusNotFound)
	}

	_, _ = w.Write(b.Bytes()) // fails only if the client is gone
}

// render writes the page that the URL query selects. If the requested rollout, node, kind or process does not
// exist, it writes a "not found" page.
func (s *site) render(ctx context.Context, w io.Writer, q url.Values) (found bool, err error) {
	f := frame{Status: s.src.Status(), Now: time.Now().UTC(), Every: everyRest}

	switch {
	case q.Has("find"), q.Has("process"):
		return s.renderProcesses(ctx, w, f, q)
	case q.Has("rollouts"):
		return true, s.templates.ExecuteTemplate(w, "rollouts", s.rolloutsPage(f))
	case q.Has("kinds"):
		return true, s.templates.ExecuteTemplate(w, "kinds", s.kindsPage(ctx, f))
	case q.Has("rollout"):
		if p, ok := s.rolloutPage(f, q.Get("rollout")); ok {
			return true, s.templates.ExecuteTemplate(w, "rollout", p)
		}

		f.Title = "Rollout " + q.Get("rollout")
	case q.Has("node"):
		if p, ok := s.nodePage(ctx, f, q.Get("node")); ok {
			return true, s.templates.ExecuteTemplate(w, "node", p)
		}

		f.Title = "Node " + q.Get("node")
	case q.Has("kind"):
		if p, ok := s.kindPage(ctx, f, q.Get("kind")); ok {
			return true, s.templates.ExecuteTemplate(w, "kind", p)
		}

		f.Title = "Kind " + q.Get("kind")
	default:
		return true, s.templates.ExecuteTemplate(w, "overview", s.overview(ctx, f))
	}

	return false, s.templates.ExecuteTemplate(w, "missing", f)
}

func asset(name string) http.Handler {
	return viewable(func(w http.ResponseWriter, r *http.Request) { http.ServeFileFS(w, r, assets, "assets/"+name) })
}

// secured adds headers that prevent cross-site use and caching.
func secured(next http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", policy)
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Cache-Control", "no-store") // after a takeover, another release serves the same URLs

		next(w, r)
	})
}
