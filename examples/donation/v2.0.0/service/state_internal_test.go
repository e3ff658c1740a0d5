package service

import (
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/segue-cluster/segue/examples/donation/ledger"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/schema/schematest"
	"github.com/segue-cluster/segue/node"
)

// sample is what releases 1.0.0 and 1.0.1 wrote, as this release keeps it.
func sample() *campaign {
	return &campaign{
		Title: "Clean water", Story: "A well for the village.", Currency: "USD",
		Donations: []donation{
			{ID: 1, Donor: "Ada", Cents: 500, Currency: "USD"},
			{ID: 3, Donor: "Grace", Cents: 700, Currency: "USD"},
		},
		Totals:  map[string]int64{"USD": 1200},
		Donated: ledger.Ledger{Ranges: []ledger.Range{{First: 1, Last: 1}, {First: 3, Last: 3}}},
		Offers:  []offer{{ID: 2, Sponsor: "Edsger", Cents: 10_000}},
		Expired: ledger.Ledger{Ranges: []ledger.Range{{First: 1, Last: 1}}},
	}
}

// The states of every release upgrade to this one and convert back unchanged.
func TestState(t *testing.T) {
	schematest.Run(t, campaignSchema(), schematest.Dir("../../testdata"), schematest.NilMaps("Totals"), // handleDonate makes it
		schematest.Sample("full", sample()), schematest.Gen(3, rapid.Custom(drawn)))
	schematest.Lock(t, release, "../../testdata", node.Schemas(campaignKind())...)
}

// drawn draws a campaign that the older releases can express.
func drawn(t *rapid.T) campaign {
	inDollars := rapid.Map(rapid.Make[donation](), func(d donation) donation { d.Currency = home; return d })

	c := campaign{
		Title: rapid.String().Draw(t, "title"), Story: rapid.String().Draw(t, "story"), Currency: home,
		Donations: rapid.SliceOfN(inDollars, -1, maxLatest).Draw(t, "donations"),
		Offers:    rapid.SliceOfN(rapid.Make[offer](), -1, maxOffers).Draw(t, "offers"),
	}
	if total := rapid.Int64().Draw(t, "total"); total != 0 {
		c.Totals = map[string]int64{home: total}
	}

	return c
}

// A downgrade fails if the older release cannot represent the data.
func TestBackRefused(t *testing.T) {
	c := sample()
	c.Totals["EUR"] = 300

	for _, version := range []schema.Version{1, 2} {
		_, err := campaignSchema().Save(c, version)
		if err == nil || !strings.Contains(err.Error(), "it has donations in EUR as well as USD") {
			t.Errorf("two currencies: Save(to %d) = %v, want an error that says so", version, err)
		}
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
