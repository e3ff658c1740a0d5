package backup_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

// The golden backup has these types: do not change them.
type (
	accountV1 struct {
		Cents  int64
		Note   string
		Opened time.Time
		Items  section.Map[int, string]
	}
	accountV2 struct {
		Balance int64
		Note    string
		Opened  time.Time
		Items   section.Map[int, string]
	}
	deposit  struct{ Cents int64 }
	transfer struct {
		To    string
		Cents int64
	}
	fill struct {
		Note         string
		Items, Bytes int
	}
	later struct{ Seconds int }
	crash struct{}
	end   struct{}
	get   struct{}
	view  struct {
		Cents                 int64
		Note, Items, Contents int
		Opened                string
	}
)

// fields gives the handlers of both releases access to an account.
type fields struct {
	cents  *int64
	note   *string
	opened *time.Time
	items  *section.Map[int, string]
}

func (f fields) view() view {
	v := view{Cents: *f.cents, Note: len(*f.note), Items: f.items.Len(), Opened: f.opened.Format(time.RFC3339)}
	for _, item := range f.items.All() {
		v.Contents += len(item)
	}

	return v
}

const opened = "2020-01-02T03:04:05+05:30"

func accounts[S any](state *schema.Kind[S], of func(*S) fields, options ...node.KindOption) node.Kind {
	return node.NewKind(state, append(options,
		node.On("deposit", func(_ *node.Turn, s *S, m deposit) (view, error) {
			*of(s).cents += m.Cents

			return of(s).view(), nil
		}),
		node.On("transfer", func(t *node.Turn, s *S, m transfer) (view, error) {
			err := t.Send(m.To, deposit{m.Cents})
			if err == nil {
				*of(s).cents -= m.Cents
			}

			return view{}, err
		}),
		node.On("fill", func(_ *node.Turn, s *S, m fill) (_ view, err error) {
			*of(s).note = strings.Repeat(m.Note, max(m.Bytes, 1))
			for i := range m.Items {
				of(s).items.Set(i, strings.Repeat("x", 1000))
			}

			*of(s).opened, err = time.Parse(time.RFC3339, opened)

			return of(s).view(), err
		}),
		node.On("later", func(t *node.Turn, _ *S, m later) (view, error) {
			return view{}, t.After("interest", time.Duration(m.Seconds)*time.Second, deposit{1})
		}),
		node.On("crash", func(*node.Turn, *S, crash) (view, error) { panic("crash") }),
		node.On("end", func(t *node.Turn, _ *S, _ end) (view, error) { t.End(); return view{}, nil }),
		node.Query("get", func(_ *node.Turn, s *S, _ get) (view, error) { return of(s).view(), nil }))...)
}

func v1(options ...node.KindOption) node.Config {
	return config("1.0.0", accounts(schema.MustDefine[accountV1]("account", 1), func(a *accountV1) fields {
		return fields{&a.Cents, &a.Note, &a.Opened, &a.Items}
	}, options...))
}

// v2 cannot convert an account whose note is "odd".
func v2(options ...node.KindOption) node.Config {
	same := func(note string) (string, error) {
		if note == "odd" {
			return "", errors.New("odd note")
		}

		return note, nil
	}
	step := schema.Lens(1, "Rename Cents.", schema.Rename("Cents", "Balance"), schema.Convert("Note", same, same))

	return config("2.0.0", accounts(schema.MustDefine[accountV2]("account", 2, step), func(a *accountV2) fields {
		return fields{&a.Balance, &a.Note, &a.Opened, &a.Items}
	}, options...))
}

func config(release string, kinds ...node.Kind) node.Config {
	return node.Config{Release: release, Kinds: kinds, Logger: slog.New(slog.DiscardHandler)}
}

func account(key int) string { return fmt.Sprint("account/", key) }

func call[M deposit | transfer | fill | later | end | get](t *testing.T, n *seguetest.Node, address string, message M) view {
	t.Helper()

	v, err := node.Call[view](t.Context(), n.Node, address, message)
	if err != nil {
		t.Fatalf("%T to %s: %v", message, address, err)
	}

	return v
}

func wantCents(t *testing.T, n *seguetest.Node, address string, want int64) {
	t.Helper()

	if got := call(t, n, address, get{}).Cents; got != want {
		t.Errorf("%s has %d cents, want %d", address, got, want)
	}
}

func backUp(t *testing.T, n *seguetest.Node) ([]byte, admin.Backup) {
	t.Helper()

	var file bytes.Buffer

	b, err := n.Admin().Backup(t.Context(), &file, nil)
	if err != nil {
		t.Fatalf("backup: %v", err)
	}

	return file.Bytes(), b
}

func restore(t *testing.T, n *seguetest.Node, file []byte, o admin.RestoreOptions) (admin.Restore, error) {
	t.Helper()

	return n.Admin().Restore(t.Context(), bytes.NewReader(file), int64(len(file)), o, nil)
}

func mustRestore(t *testing.T, n *seguetest.Node, file []byte) admin.Restore {
	t.Helper()

	r, err := restore(t, n, file, admin.RestoreOptions{})
	if err != nil {
		t.Fatalf("restore: %v", err)
	}

	return r
}

func wantError(t *testing.T, err, condition error, text string) {
	t.Helper()

	if !errors.Is(err, condition) || !strings.Contains(err.Error(), text) {
		t.Fatalf("got error %v, want %q with %q", err, condition, text)
	}
}

func keys(t *testing.T, n *seguetest.Node) (count int) {
	t.Helper()

	for _, err := range n.Keys(t.Context(), "account", "") {
		if err != nil {
			t.Fatal(err)
		}

		count++
	}

	return count
}
