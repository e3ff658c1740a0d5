package dashboard

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/text/phrase"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/internal/wire/wirejson"
)

const (
	maxFound       = 100
	maxShownState  = 256 << 10 // bytes
	inspectTimeout = 5 * time.Second
)

// An Inspector finds and describes processes and their faults.
type Inspector interface {
	Trouble(ctx context.Context) admin.Trouble
	Keys(ctx context.Context, kind, prefix string) iter.Seq2[string, error]
	GetProcess(ctx context.Context, process segue.Address) (admin.ProcessDetail, error)
}

// A name is untrusted text from a service or its clients, such as a key or an error message.
type name string

// Shown returns the name with escapes for characters that are invisible or reorder text.
func (n name) Shown() string { return visible(string(n), "") }

type searchPage struct {
	frame

	Text  name
	Found []name
	More  bool
	Error name
}

type processPage struct {
	frame

	Address  name
	Argument string // the address for suggested shell commands, or a placeholder if it would need quoting
	Error    name   // why there is no detail
	Detail   admin.ProcessDetail
	Reason   name
	Tone     string
	Timers   []timerRow
	Outbox   []outboxRow
	State    string
	Clipped  bool
}

type timerRow struct {
	ID, Message name
	When        string
}

type outboxRow struct {
	To, Message name
	Bytes       int
}

// renderProcesses writes the results of a search, or the page of a process. Neither page refreshes itself, because
// a search scans all keys, and inspecting a process occupies it for a turn.
func (s *site) renderProcesses(ctx context.Context, w io.Writer, f frame, q url.Values) (found bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()

	f.Every, f.Section = 0, "kinds"
	address := q.Get("process")

	if !q.Has("process") {
		p := s.searchPage(ctx, f, q.Get("find"))
		if len(p.Found) != 1 || p.Found[0] != p.Text || p.Error != "" {
			return true, s.templates.ExecuteTemplate(w, "search", p)
		}

		address = string(p.Text)
	}

	p, found := s.processPage(ctx, f, address)
	if !found {
		return false, s.templates.ExecuteTemplate(w, "missing", p.frame)
	}

	return true, s.templates.ExecuteTemplate(w, "process", p)
}

// searchPage lists the processes that match the text. The text is "kind/prefix", the name of a kind, or else a key
// prefix that is searched in all kinds.
func (s *site) searchPage(ctx context.Context, f frame, text string) searchPage {
	p := searchPage{frame: f, Text: name(strings.TrimSpace(text))}
	p.Title = "Search"

	kinds := s.kindNames(ctx)

	kind, prefix, slash := strings.Cut(string(p.Text), "/")
	if slices.Contains(kinds, kind) {
		kinds = []string{kind}
	} else {
		prefix = string(p.Text)
		if slash && segue.ValidateKind(kind) == nil { // may be a kind's node.Alias, or a kind that no running release defines
			p.add(ctx, s.src, kind, prefix[len(kind)+1:])
		}
	}

	for _, kind := range kinds {
		p.add(ctx, s.src, kind, prefix)
	}

	slices.Sort(p.Found)

	return p
}

func (s *site) kindNames(ctx context.Context) (kinds []string) {
	releases, _ := s.versions.get(ctx)
	for _, row := range schemas(releases, nil) {
		if !strings.Contains(row.Name, ".") {
			kinds = append(kinds, row.Name)
		}
	}

	return kinds
}

// add lists the matches of one kind. If they are too many, it still includes an exact match.
func (p *searchPage) add(ctx context.Context, src Inspector, kind, prefix string) {
	if p.More || p.Error != "" {
		return
	}

	for key, err := range src.Keys(ctx, kind, prefix) {
		if err != nil {
			p.Error = name(err.Error())

			return
		}

		p.More = len(p.Found) == maxFound
		if p.More {
			break
		}

		p.Found = append(p.Found, name(kind+"/"+key))
	}

	if exact := name(kind + "/" + prefix); p.More && prefix != "" && !slices.Contains(p.Found, exact) {
		if _, err := src.GetProcess(ctx, segue.Address{Kind: kind, Key: prefix}); err == nil {
			p.Found = append(p.Found, exact)
		}
	}
}

var shellSafe = regexp.MustCompile(`^[\w@%+=:,./-]+$`)

func (s *site) processPage(ctx context.Context, f frame, address string) (p processPage, found bool) {
	p = processPage{frame: f, Address: name(address), Argument: "PROCESS", Tone: "bad"}
	p.Title = "Process " + p.Address.Shown()

	addr, err := segue.ParseAddress(address)
	if err != nil {
		return p, false
	}

	if shellSafe.MatchString(address) {
		p.Argument = address
	}

	p.Detail, err = s.src.GetProcess(ctx, addr)
	if err != nil {
		p.Error = name(err.Error())

		return p, !errors.Is(err, segue.ErrNotFound)
	}

	p.Reason = name(p.Detail.Reason)
	if p.Detail.Condition == admin.ConditionLive {
		p.Tone = "good"
	}

	for _, t := range p.Detail.Timers {
		p.Timers = append(p.Timers, timerRow{name(t.ID), name(t.Message), phrase.Timer(t)})
	}

	for _, m := range p.Detail.Outbox {
		p.Outbox = append(p.Outbox, outboxRow{name(m.To), name(m.Message), m.Bytes})
	}

	state := indentPrefix(p.Detail.State)
	p.State, p.Clipped = visible(wire.Clip(state, maxShownState), "\n"), len(state) > maxShownState

	return p, true
}

// indentPrefix indents compact JSON until it exceeds maxShownState. Indenting all of a deep state
// would multiply its size.
func indentPrefix(compact []byte) string {
	var b strings.Builder

	newline := func(depth int) string { return "\n" + strings.Repeat("  ", depth) }

	for at, depth := 0, 0; at < len(compact) && b.Len() <= maxShownState; at++ {
		switch c := compact[at]; {
		case (c == '{' && compact[at+1] != '}') || (c == '[' && compact[at+1] != ']'):
			depth++
			b.WriteString(string(c) + newline(depth))
		case c == '}' || c == ']':
			depth--
			b.WriteString(newline(depth) + string(c))
		case c == ',':
			b.WriteString("," + newline(depth))
		case c == ':':
			b.WriteString(": ")
		case c > ' ':
			end := wirejson.End(compact, at)
			b.Write(compact[at:min(end, at+maxShownState+1)])
			at = end - 1
		}
	}

	return b.String()
}

// visible replaces control characters, other than those to keep, by their escapes in JSON.
func visible(s, keep string) string {
	var b strings.Builder

	for _, r := range s {
		if (unicode.IsControl(r) || unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp)) && !strings.ContainsRune(keep, r) {
			fmt.Fprintf(&b, `\u%04x`, r)
		} else {
			b.WriteRune(r)
		}
	}

	return b.String()
}
