package redact

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
)

type person struct {
	Name     string
	Card     []byte
	Born     time.Time
	Balance  int64
	Small    int8
	Share    float64
	Currency string
	Friends  map[string]*person
	Rivals   section.Map[string, string]
	Range    [2]uint32
	Open     bool
	Nothing  []string
}

func kind(t *testing.T) schema.Schema {
	t.Helper()

	same := func(s string) (string, error) { return s, nil }

	return schema.MustDefine[person]("person", 2,
		schema.Lens(1, "There are currencies.", schema.Add("Currency", "USD"), schema.Convert("Currency", same, func(s string) (string, error) {
			if s != "USD" {
				return "", errors.New("the older release knows only USD")
			}

			return s, nil
		})),
		schema.Validate(func(p person) error {
			if p.Range[0] > p.Range[1] || p.Small > 9 {
				return errors.New("out of range")
			}

			return nil
		}))
}

func TestState(t *testing.T) {
	k := kind(t)
	before := &person{
		Name: "Ada King, 12", Card: []byte("4929 1234"), Born: time.Date(1815, 12, 10, 0, 0, 0, 0, time.UTC), Balance: -1234567,
		Small: 7, Share: 0.25, Currency: "USD", Range: [2]uint32{4294967294, 4294967295}, Open: true,
		Friends: map[string]*person{"grace": {Name: "Grace", Currency: "USD"}, "mary": {Name: "Mary", Currency: "USD"}},
	}

	before.Rivals.Set("Cesare", "Borgia")

	b, err := k.Encode(before)
	if err != nil {
		t.Fatal(err)
	}

	r := replacer{secret: [32]byte{1}} // a fixed secret, so that no value stays the same by chance

	redacted, kept, err := r.state(k, b)
	if err != nil {
		t.Fatal(err)
	}

	v, err := k.Decode(redacted)
	if err != nil {
		t.Fatalf("what was redacted is not valid: %v", err)
	}

	after, ok := v.(*person)
	if !ok {
		t.Fatalf("it is a %T", v)
	}

	if diff := cmp.Diff([]string{"Currency", "Range[]"}, kept); diff != "" {
		t.Errorf("fields that are kept (-want +got):\n%s", diff)
	}

	if got, want := form(after), form(before); got != want {
		t.Errorf("form of the state: %s, want %s", got, want)
	}

	for _, secret := range []string{"Ada", "King", "4929", "Grace", "Mary", "grace", "mary", "Cesare", "Borgia"} {
		if strings.Contains(string(redacted), secret) {
			t.Errorf("%q is still there: %q", secret, redacted)
		}
	}

	if after.Balance == before.Balance || after.Born.Equal(before.Born) || after.Share == before.Share {
		t.Errorf("a number or a time is still there: %+v", after)
	}

	if _, err := k.Migrate(nil, redacted, 2, 1); err != nil {
		t.Errorf("it cannot go where the state went: %v", err)
	}
}

// form returns the properties that redaction must preserve.
func form(p *person) string {
	return fmt.Sprint(len(p.Name), strings.Index(p.Name, ","), len(p.Card), p.Balance < 0, len(fmt.Sprint(p.Balance)), p.Currency, len(p.Friends), p.Rivals.Len(),
		p.Open, p.Nothing == nil)
}

// A string may hold binary data, such as a key. None of its bytes is preserved as punctuation.
func TestStateOfBytes(t *testing.T) {
	type token struct{ Secret string }

	k := schema.MustDefine[token]("token", 1)
	before := "\xff!%&/()=?+*#-_.,;:<>"

	b, err := k.Encode(token{before})
	if err != nil {
		t.Fatal(err)
	}

	r := replacer{secret: [32]byte{1}}

	redacted, kept, err := r.state(k, b)
	if err != nil || len(kept) > 0 || len(redacted) != len(b) {
		t.Fatalf("redacted: %q, kept %q, %v, want %d bytes of it", redacted, kept, err, len(b))
	}

	after := string(redacted[len(redacted)-len(before):])
	for i := range len(before) - 3 {
		if strings.Contains(after, before[i:i+3]) {
			t.Errorf("%q is still there: %q", before[i:i+3], after)
		}
	}
}

func TestStateRefuses(t *testing.T) {
	if _, _, err := State(kind(t), []byte{0xc1}); err == nil {
		t.Error("what is no state is redacted, want an error")
	}
}
