package admin

import (
	"context"
	"net/http"

	"github.com/segue-cluster/segue"
)

// Cookies reports the cookies in use. It identifies each by the ID of the key derived from it, and never contains
// secrets.
type Cookies struct {
	Step  string       `json:"step,omitempty"` // the step that [Client.RotateCookie] performed, or "finished" if none was left
	Nodes []CookieNode `json:"nodes"`          // live nodes, sorted by name
}

// CookieNode is the cookie state of one node.
type CookieNode struct {
	Node    string       `json:"node"` // name
	ID      segue.NodeID `json:"id"`
	Uses    string       `json:"uses"`              // key that the node presents to its peers
	Accepts []string     `json:"accepts"`           // keys that the node accepts from its peers
	File    string       `json:"file"`              // key that the node would load at a restart
	Next    string       `json:"next,omitempty"`    // key of the new cookie, in the cookie file with the suffix ".next"
	Problem string       `json:"problem,omitempty"` // why the report is incomplete
}

// RotateRequest requests the next step of a cookie rotation.
type RotateRequest struct {
	// Without lists nodes to exclude, by name or ID. They cannot authenticate their peers after the step "use",
	// and their peers reject them after the step "remove".
	Without []string `json:"without,omitempty"`
}

// Cookies returns which cookies the nodes use.
func (c *Client) Cookies(ctx context.Context) (Cookies, error) {
	return fetch[Cookies](ctx, c, http.MethodGet, "/v1/cookie", nil)
}

// RotateCookie performs the next step of a cookie rotation on all nodes. The steps are "install" (accept the new
// cookie), "use" (present it to peers) and "remove" (reject the old cookie).
func (c *Client) RotateCookie(ctx context.Context, r RotateRequest) (Cookies, error) {
	return fetch[Cookies](ctx, c, http.MethodPost, "/v1/cookie/rotate", r)
}
