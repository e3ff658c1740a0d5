package node_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"math/big"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

type numbers struct {
	ID     int64
	Count  int32
	IDs    []uint64
	ByID   map[int64]*int64
	Huge   *big.Int
	Amount decimal
	Rate   float32
	Text   string
	Tagged int64 `json:"Tagged,string"`
}

// A decimal encodes itself, in JSON as a string, like the types of the common libraries for money.
type decimal struct{ value float64 }

func (d decimal) MarshalText() ([]byte, error) {
	return strconv.AppendFloat(nil, d.value, 'f', -1, 64), nil
}

func (d *decimal) UnmarshalText(text []byte) (err error) {
	d.value, err = strconv.ParseFloat(string(text), 64)

	return err
}

func (d decimal) MarshalJSON() ([]byte, error) {
	return json.Marshal(strconv.FormatFloat(d.value, 'f', -1, 64))
}

func (d *decimal) UnmarshalJSON(b []byte) error { return d.UnmarshalText(bytes.Trim(b, `"`)) }

type overdrawnError struct{ Missing int64 }

func (overdrawnError) Error() string { return "overdrawn" }

func TestGatewayNumbers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t, node.Config{Shards: 1, Kinds: []node.Kind{newWallKind(), node.NewKind(schema.MustDefine[wall]("fund", 1),
			node.Errors(segue.DeclareErrorType[overdrawnError]("overdrawn", 409), segue.DeclareError("closed", 409, errors.New("closed"))),
			node.On("echo", func(_ *node.Turn, _ *wall, m numbers) (numbers, error) {
				if m.ID < 0 {
					return m, overdrawnError{m.ID}
				}

				return m, nil
			}))}})
		n := c.Node(0)

		const quoted = `{"ID":"1823456789012345679","Count":7,"IDs":["18446744073709551615"],"ByID":{"1":"-2","2":null},` +
			`"Huge":"123456789012345678901234567890","Amount":"1.5","Rate":2,"Text":"3","Tagged":"4"}`

		for _, x := range []httpCall{
			{"fund/a/echo", quoted, 200, `{"ID":1823456789012345679,"Count":7,"IDs":[18446744073709551615],"ByID":{"1":-2,"2":null},"Huge":123456789012345678901234567890,`},
			{"fund/a/echo?integers=string", quoted, 200, quoted},
			{"fund/a/echo?integers=string", `{"ID":-5}`, 409, `"data":{"Missing":"-5"}`},
			{"fund/a/echo?integers=text", `{}`, 400, "must be string or number"},
			{"fund/a/echo", `{"Count":"7"}`, 200, `"Count":7,`},
			{"fund/a/echo", `{"Count":"2147483648"}`, 400, "does not fit type int32"},
			{"fund/a/echo", `{"ID":""}`, 400, "ID: decode: expected a whole number"},
			{"fund/a/echo", `{"ID":"1,\"Count\":2"}`, 400, "ID: decode: expected a whole number"},
			{"fund/a/echo", `{"Amount":"1,5"}`, 400, "Amount: decode: not a valid node_test.decimal"},
		} {
			c.checkCall(n, x)
		}

		c.checkCall(n, httpCall{"wall/a/post", `{"Body":"5","Lang":"en"}`, 200, `{"Posts":"1","Text":"5"}`}, "Segue-Integers", "string", "Segue-Reply-Version", "1")

		resp, err := n.Request(c.ctx, http.MethodGet, n.Addrs().Gateway+"/v1/openapi.json", "")

		var doc bytes.Buffer
		if err := errors.Join(err, json.Compact(&doc, []byte(resp.Body))); err != nil {
			t.Fatal(err)
		}

		for _, want := range []string{
			`"Count":{"type":"integer","format":"int32"}`, `"ID":{"type":"integer","format":"int64"}`, `"Amount":{"type":"string"}`,
			`"Huge":{"type":"integer","nullable":true}`, `"Rate":{"type":"number","format":"float"}`,
			`"409":{"description":"Declared errors: overdrawn, closed"`, `"headers":{"Segue-Heartbeat":`,
			`"code":{"enum":["overdrawn"],"type":"string"},"data":{"$ref":"#/components/schemas/OverdrawnError"}`,
		} {
			if !strings.Contains(doc.String(), want) {
				t.Errorf("the OpenAPI description lacks %s", want)
			}
		}
	})
}
