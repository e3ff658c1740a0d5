package live

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/segue-cluster/segue/internal/httpapi"
)

// Defaults of a [Config].
const (
	defaultSockets       = 1 << 14
	defaultSubscriptions = 128
	defaultFrameBytes    = 64 << 10
	defaultRate          = 100
	defaultRecheck       = 30 * time.Second
)

// An Action is a way in which a page uses a process.
type Action string

// The actions.
const (
	Follow Action = "follow" // receive the events of a stream
	Read   Action = "read"   // run or watch a query
	Write  Action = "write"  // send a message that may change the state, and create the process
)

// An Access is one use of an [Endpoint].
type Access struct {
	Action     Action
	Kind, Name string // of the endpoint, as this release has declared them
	Key        string // of the process; the page chooses it
	Member     string // the result of [Config].Authorize, and so empty in its argument
}

// A Config says what pages may do. Its callbacks, and those of its endpoints, are called concurrently.
type Config struct {
	// Expose lists all that pages can reach. Required.
	Expose []Endpoint

	// Authorize returns the member as which a page may have an access, in 1 to 256 bytes. Required. The request is
	// the one that opened the socket. Authorize is called for each call and subscription, and again while a
	// subscription lasts. After a refusal, the page asks again on a new socket, which has its current cookies.
	//
	// An error or an empty member refuses the access; the page does not get the error's text. After a temporary
	// error, such as one that wraps segue.ErrRetry or context.DeadlineExceeded, the page tries again.
	Authorize func(r *http.Request, a Access) (member string, err error)

	// Recheck is the interval at which Authorize is repeated for a subscription. Default 30 s.
	Recheck time.Duration

	// Origins lists further origins whose pages may connect with their users' cookies, such as
	// "https://app.example.com". By default, only pages of the request's own host may.
	Origins []string

	// MaxSockets limits the open sockets. Default 16,384, or half the open-file limit if that is less.
	MaxSockets int
	// MaxSubscriptions limits the streams and watches of one socket. Default 128.
	MaxSubscriptions int
	// MaxFrameBytes limits one request of a page. Default 64 KiB.
	MaxFrameBytes int
	// Rate limits the requests of one socket per second; further ones wait. Default 100.
	Rate int
}

func (c Config) withDefaults() (Config, error) {
	switch {
	case c.Authorize == nil:
		return c, errors.New("Config.Authorize is nil; it must return the member for each access")
	case len(c.Expose) == 0:
		return c, errors.New("Config.Expose is empty; list results of Stream, Query or Call")
	case c.Recheck < 0 || min(c.MaxSockets, c.MaxSubscriptions, c.MaxFrameBytes, c.Rate) < 0:
		return c, errors.New("a limit of the Config is negative; use 0 for its default")
	}

	origins := make([]string, len(c.Origins))

	for i, text := range c.Origins {
		origin, err := httpapi.ParseOrigin(text)
		if err != nil || origin == "*" {
			return c, fmt.Errorf("Config.Origins has %q, want a scheme and a host such as https://app.example.com", text)
		}

		origins[i] = origin
	}

	c.Origins = origins
	c.Recheck = cmp.Or(c.Recheck, defaultRecheck)
	c.MaxSockets = cmp.Or(c.MaxSockets, int(min(httpapi.OpenFiles()/2, defaultSockets)), defaultSockets)
	c.MaxSubscriptions = cmp.Or(c.MaxSubscriptions, defaultSubscriptions)
	c.MaxFrameBytes = cmp.Or(c.MaxFrameBytes, defaultFrameBytes)
	c.Rate = cmp.Or(c.Rate, defaultRate)

	return c, nil
}
