package rooms

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"

	"github.com/coder/websocket"

	"github.com/segue-cluster/segue/internal/testkit/fleet"
)

// visit uses the service's website, with the button that its page may offer, and sometimes logs in.
func (c *clients) visit(ctx context.Context, user, room int) {
	site, from := c.origin(), []string{"X-Forwarded-For", addressOf(user)}

	page, err := fleet.Get(ctx, c.http, site+"/", from...)
	if err == nil {
		_, err = fleet.Get(ctx, c.http, site+string(page.Body), from...)
	}

	c.note(ctx, err)

	if button := page.Header.Get("Button"); button != "" {
		c.write(ctx, user, room, button, fmt.Sprint("shout-", c.shouts.Add(1)))
	}

	if rand.N(3) == 0 {
		_, err = fleet.Post(ctx, c.http, site+"/login", "", from...)
		c.note(ctx, err)
	}

	_, err = fleet.Post(ctx, c.http, site+"/rooms.Directory/List", "", append(from, "Content-Type", "application/grpc-web")...)
	c.note(ctx, err)
	c.note(ctx, c.callFromPage(ctx, site, user, room))
}

// callFromPage makes one call on a socket of package live.
func (c *clients) callFromPage(ctx context.Context, site string, user, room int) error {
	conn, _, err := websocket.Dial(ctx, site+"/pages/socket", &websocket.DialOptions{
		HTTPClient: c.http, HTTPHeader: http.Header{"X-Forwarded-For": {addressOf(user)}},
	})
	if err != nil {
		return err
	}

	defer conn.CloseNow() //nolint:errcheck // it may be closed already

	conn.SetReadLimit(-1)

	text := fmt.Appendf(nil, `{"op":"call","id":1,"requestId":"%d","kind":"room","key":"%d","name":"read"}`, rand.Uint64(), room)

	for err = conn.Write(ctx, websocket.MessageText, text); err == nil && !bytes.HasPrefix(text, []byte("1")); {
		_, text, err = conn.Read(ctx)
	}

	switch {
	case websocket.CloseStatus(err) == websocket.StatusServiceRestart: // a page would send the call again
		return nil
	case bytes.Contains(text, []byte("event: end")):
		return fmt.Errorf("the page's call failed: %s", text)
	}

	return err
}
