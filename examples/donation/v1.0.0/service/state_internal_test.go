package service

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/segue-cluster/segue/examples/donation/ledger"
	"github.com/segue-cluster/segue/handoff/schema/schematest"
	"github.com/segue-cluster/segue/node"
)

func sample() *campaign {
	return &campaign{
		Title: "Clean water", Story: "A well for the village.",
		Donations: []donation{{ID: 1, Donor: "Ada", Cents: 500}, {ID: 3, Donor: "Grace", Cents: 700}},
		Total:     1200,
		Donated:   ledger.Ledger{Ranges: []ledger.Range{{First: 1, Last: 1}, {First: 3, Last: 3}}},
		Offers:    []offer{{ID: 2, Sponsor: "Edsger", Cents: 10_000}},
		Expired:   ledger.Ledger{Ranges: []ledger.Range{{First: 1, Last: 1}}},
	}
}

func TestState(t *testing.T) {
	schematest.Run(t, campaignSchema(), schematest.Dir("../../testdata"),
		schematest.Sample("full", sample()), schematest.Gen(1, rapid.Custom(drawn)))
	schematest.Lock(t, release, "../../testdata", node.Schemas(campaignKind())...)
}

func drawn(t *rapid.T) campaign {
	return campaign{
		Title: rapid.String().Draw(t, "title"), Story: rapid.String().Draw(t, "story"),
		Donations: rapid.SliceOfN(rapid.Make[donation](), -1, maxLatest).Draw(t, "donations"),
		Total:     rapid.Int64().Draw(t, "total"),
		Offers:    rapid.SliceOfN(rapid.Make[offer](), -1, maxOffers).Draw(t, "offers"),
	}
}

func TestStateRefused(t *testing.T) {
	bad := sample()
	bad.Donated.Ranges[0] = ledger.Range{First: 5, Last: 4}

	b, err := campaignSchema().Save(bad, 1)
	if err != nil {
		t.Fatal(err)
	}

	if _, err := campaignSchema().Load(b, 1); err == nil {
		t.Error("a state that no turn can lead to is loaded, want an error")
	}
}

// The release passes the checks that a node makes at startup, including those of messages.
func TestKind(t *testing.T) {
	cfg := node.Config{
		App: "donation", Release: release, CookieFile: "cookie", DataDir: "data", Kinds: []node.Kind{campaignKind()}, StateLock: stateLock,
	}
	if err := cfg.Validate(); err != nil {
		t.Errorf("Validate() = %v, want nil", err)
	}
}
