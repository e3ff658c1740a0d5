package schematest

import (
	"math/big"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
)

type listing struct {
	Price, Reserve *big.Int
	Link           url.URL
	Extra          map[string]any `msgpack:",omitempty"`
	Ends           time.Time
}

func TestRunDrawsCustomTypes(t *testing.T) {
	t.Setenv("UPDATE_GOLDEN", "1")

	k, dir := schema.MustDefine[listing]("listing", 1), Dir(t.TempDir())
	v := listing{Price: big.NewInt(7), Link: url.URL{Path: "/a"}, Extra: map[string]any{"a": 1}, Ends: time.Unix(1, 0).UTC()}
	Run(t, k, dir, Sample("full", v))

	v.Ends = v.Ends.In(time.FixedZone("EST", -5*3600)) // the fixture is now what 0.1.0 wrote for this sample
	Run(t, k, dir, Sample("full", v))
}

func TestSamplesAreComparedAsValues(t *testing.T) {
	price := big.NewInt(7)

	for want, v := range map[string]listing{
		"shared with field Price":    {Price: price, Reserve: price},
		"empty map would become nil": {Extra: map[string]any{}},
	} {
		s := newSuite(schema.MustDefine[listing]("listing", 1))
		Sample("bad", v).apply(s)
		if len(s.errs) != 1 || !strings.Contains(s.errs[0].Error(), want) {
			t.Errorf("got %v, want %q", s.errs, want)
		}
	}
}
