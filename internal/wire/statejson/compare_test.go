package statejson_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/internal/wire/statejson"
)

func TestCompareNamesEveryField(t *testing.T) {
	type order struct {
		Counts map[int]int
		Owner  *card
		Wallet *wallet
	}

	before := &order{Counts: map[int]int{}, Owner: &card{Name: "a", PIN: "secret 1"}, Wallet: newWallet()}
	after := &order{Counts: map[int]int{}, Owner: &card{Name: "b", PIN: "secret 2"}, Wallet: newWallet()}
	after.Wallet.Cards[1].PIN = "secret 3"

	for i := range 200 { // more changes than are listed
		after.Counts[i] = i
	}

	show := func(o *order) *statejson.View {
		view, err := statejson.Show(o)
		if err != nil {
			t.Fatal(err)
		}

		return view
	}

	c := statejson.Compare(show(before), show(after))

	var fields []string

	for _, f := range c.Fields {
		fields = append(fields, f.Path)

		if strings.Contains(f.Before+f.After, "secret") {
			t.Errorf("%+v reveals a masked field", f)
		}
	}

	if want := []string{".Counts", ".Owner.Name", ".Owner.PIN", ".Wallet.Cards"}; !reflect.DeepEqual(fields, want) || c.Total != 203 {
		t.Errorf("fields = %q with %d changes, want %q with 203", fields, c.Total, want)
	}

	if same := statejson.Compare(show(before), show(before)); same.Total != 0 {
		t.Errorf("a state differs from itself: %+v", same)
	}
}
