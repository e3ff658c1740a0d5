package service

import (
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/segue-cluster/segue/examples/donation/ledger"
	"github.com/segue-cluster/segue/handoff/schema/schematest"
	"github.com/segue-cluster/segue/node"
)

// sample is what release 1.0.0 wrote, as this release keeps it.
func sample() *campaign {
	return &campaign{
		Title: "Clean water", Story: "A well for the village.", Currency: "USD",
		Donations: []donation{
			{ID: 1, Donor: "Ada", Cents: 500, Currency: "USD"},
			{ID: 3, Donor: "Grace", Cents: 700, Currency: "USD"},
		},
		Total:   1200,
		Donated: ledger.Ledger{Ranges: []ledger.Range{{First: 1, Last: 1}, {First: 3, Last: 3}}},
		Offers:  []offer{{ID: 2, Sponsor: "Edsger", Cents: 10_000}},
		Expired: ledger.Ledger{Ranges: []ledger.Range{{First: 1, Last: 1}}},
	}
}

// The states of every release upgrade to this one and convert back unchanged.
func TestState(t *testing.T) {
	schematest.Run(t, campaignSchema(), schematest.Dir("../../testdata"),
		schematest.Sample("full", sample()), schematest.Gen(2, rapid.Custom(drawn)))
	schematest.Lock(t, release, "../../testdata", node.Schemas(campaignKind())...)
}

// drawn draws a campaign that release 1.0.0 can express.
func drawn(t *rapid.T) campaign {
	inDollars := rapid.Map(rapid.Make[donation](), func(d donation) donation { d.Currency = home; return d })

	return campaign{
		Title: rapid.String().Draw(t, "title"), Story: rapid.String().Draw(t, "story"), Currency: home,
		Donations: rapid.SliceOfN(inDollars, -1, maxLatest).Draw(t, "donations"),
		Total:     rapid.Int64().Draw(t, "total"),
		Offers:    rapid.SliceOfN(rapid.Make[offer](), -1, maxOffers).Draw(t, "offers"),
	}
}

// A downgrade fails if the older release cannot represent the data.
func TestBackRefused(t *testing.T) {
	for name, spoil := range map[string]func(*campaign){
		"the campaign":      func(c *campaign) { c.Currency = "EUR" },
		"one donation of 2": func(c *campaign) { c.Donations[1].Currency = "EUR" },
	} {
		c := sample()
		spoil(c)

		_, err := campaignSchema().Save(c, 1)
		if err == nil || !strings.Contains(err.Error(), "the currency is EUR, but release 1.0.0 supports only USD") {
			t.Errorf("%s in EUR: Save(to 1) = %v, want an error that says so", name, err)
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
