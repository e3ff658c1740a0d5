package live

import (
	"bytes"
	"encoding/json"
	"testing"
)

func FuzzParseFrame(f *testing.F) {
	for _, seed := range []string{
		`{"op":"pong"}`, `{"op":"cancel","id":1}`, `{"op":"follow","id":2,"kind":"room","key":"a","stream":"chat","after":"1-x"}`,
		`{"op":"call","id":3,"name":"say","message":{"Text":"<\n"},"requestId":"r","messageVersion":2}`, `{"op":"watch","id":-1}`, `null`, "[\xff",
	} {
		f.Add([]byte(seed))
	}

	f.Fuzz(func(t *testing.T, text []byte) {
		const maxCloseReason = 123

		got, err := parseFrame(text)
		if err != nil {
			if len(err.Error()) > maxCloseReason {
				t.Fatalf("%q does not fit into a close frame", err)
			}

			return
		}

		if (got.ID == 0 && got.Op != opPong) || (got.Op == opCall && got.RequestID == "") {
			t.Fatalf("accepted %+v", got)
		}

		first, _ := json.Marshal(got)
		again, err := parseFrame(first)
		second, _ := json.Marshal(again)

		if err != nil || !bytes.Equal(first, second) {
			t.Fatalf("%s is parsed as %s, %v", first, second, err)
		}

		if event := eventOf(eventEnd, got.Message); bytes.Count(event, []byte("\n")) != 3 {
			t.Fatalf("a message breaks out of its event: %q", event)
		}
	})
}
