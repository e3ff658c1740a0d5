package service

import (
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue/node"
)

// Input limits.
const (
	maxText     = 2000          // bytes
	maxName     = 80            // bytes
	maxCents    = 1_000_000_000 // of one donation or offer
	maxOffers   = 8             // open at the same time
	maxStanding = 24 * time.Hour
)

var campaigns = campaignSchema()

// The messages of a campaign.
var (
	Open    = node.Declare[open, struct{}](campaigns, "open")
	Donate  = node.Declare[donate, receipt](campaigns, "donate")
	Grant   = node.Declare[grant, struct{}](campaigns, "grant")
	Offer   = node.Declare[makeOffer, struct{}](campaigns, "offer")
	Expire  = node.Declare[expire, struct{}](campaigns, "expire")
	Total   = node.DeclareQuery[struct{}, total](campaigns, "total")
	History = node.DeclareQuery[struct{}, history](campaigns, "history")
)

// campaignKind registers the handlers. They validate their input before they change anything,
// because a turn's changes are kept even if it returns an error.
func campaignKind() node.Kind {
	return node.NewKind(campaigns,
		node.Pure(), // the handlers have no external effects, so rehearsals may run them on copies
		Open.On(handleOpen),
		Donate.On(handleDonate),
		Grant.On(handleGrant),
		Offer.On(handleOffer),
		Expire.On(handleExpire),
		Total.On(handleTotal),
		History.On(handleHistory),
	)
}

func handleOpen(_ *node.Turn, c *campaign, m open) (struct{}, error) {
	if m.Title == "" || len(m.Title) > maxName || len(m.Story) > maxText {
		return struct{}{}, fmt.Errorf("want a title of 1 to %d bytes and a story of at most %d", maxName, maxText)
	}

	c.Title, c.Story = m.Title, m.Story

	return struct{}{}, nil
}

func handleDonate(_ *node.Turn, c *campaign, m donate) (receipt, error) {
	if err := checkGift(m.ID, m.Donor, m.Cents); err != nil {
		return receipt{}, err
	}

	if err := c.Donated.Add(m.ID); err != nil {
		return receipt{}, err
	}

	c.Donations = append(c.Donations, donation(m))
	if len(c.Donations) > maxLatest {
		c.Donations = slices.Delete(c.Donations, 0, 1)
	}

	c.Total += m.Cents

	return receipt{ID: m.ID, Total: c.Total}, nil
}

// handleGrant sends a donation to another campaign when the turn ends. Until it is delivered,
// the message moves with this process. The total is unchanged: it counts donations, not the
// balance.
func handleGrant(t *node.Turn, c *campaign, m grant) (struct{}, error) {
	if err := checkGift(m.ID, c.Title, m.Cents); err != nil {
		return struct{}{}, err
	}

	return struct{}{}, Donate.Send(t, m.To, donate{ID: m.ID, Donor: c.Title, Cents: m.Cents})
}

// handleOffer sets a timer to expire the offer. The timer moves with the process and fires
// once.
func handleOffer(t *node.Turn, c *campaign, m makeOffer) (struct{}, error) {
	if err := checkGift(m.ID, m.Sponsor, m.Cents); err != nil {
		return struct{}{}, err
	}

	stands := time.Duration(m.Millis) * time.Millisecond

	switch {
	case m.Millis <= 0 || m.Millis > maxStanding.Milliseconds():
		return struct{}{}, fmt.Errorf("an offer must last from 1 ms to %v", maxStanding)
	case len(c.Offers) >= maxOffers:
		return struct{}{}, fmt.Errorf("%d offers are already open", maxOffers)
	case c.Expired.Has(m.ID) || slices.ContainsFunc(c.Offers, func(o offer) bool { return o.ID == m.ID }):
		return struct{}{}, fmt.Errorf("offer %d already exists", m.ID)
	}

	if err := Expire.After(t, c, fmt.Sprintf("offer/%d", m.ID), stands, expire{m.ID}); err != nil {
		return struct{}{}, err
	}

	c.Offers = append(c.Offers, offer{m.ID, m.Sponsor, m.Cents})

	return struct{}{}, nil
}

func handleExpire(_ *node.Turn, c *campaign, m expire) (struct{}, error) {
	i := slices.IndexFunc(c.Offers, func(o offer) bool { return o.ID == m.Offer })
	if i < 0 && !c.Expired.Has(m.Offer) {
		return struct{}{}, fmt.Errorf("there is no offer %d", m.Offer)
	}

	if err := c.Expired.Add(m.Offer); err != nil { // a repeated expiry is recorded as a duplicate
		return struct{}{}, err
	}

	if i >= 0 {
		c.Offers = slices.Delete(c.Offers, i, i+1)
	}

	return struct{}{}, nil
}

func handleTotal(_ *node.Turn, c *campaign, _ struct{}) (total, error) {
	return total{Cents: c.Total, Donations: c.Donated.Len()}, nil
}

func handleHistory(_ *node.Turn, c *campaign, _ struct{}) (history, error) {
	h := history{Cents: c.Total, Donated: c.Donated, Expired: c.Expired}
	for _, o := range c.Offers {
		h.Offers = append(h.Offers, o.ID)
	}

	return h, nil
}

// checkGift validates the fields that donations and offers share.
func checkGift(id uint64, name string, cents int64) error {
	switch {
	case id == 0:
		return fmt.Errorf("missing id: number them from 1")
	case name == "" || len(name) > maxName:
		return fmt.Errorf("want a name of 1 to %d bytes", maxName)
	case cents <= 0 || cents > maxCents:
		return fmt.Errorf("%d cents: want 1 to %d", cents, maxCents)
	}

	return nil
}
