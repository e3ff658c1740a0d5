// Package handles declares messages and replies that cannot be encoded.
package handles

import (
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

type room struct{ Votes int }

type vote struct {
	Done chan int // want `vote.Done: a channel cannot be encoded`
}

type tally struct {
	points int // want `tally.points: an unexported field is not encoded`
}

var (
	Room  = schema.MustDefine[room]("room", 1)
	Vote  = node.Declare[vote, struct{}](Room, "vote")
	Tally = node.DeclareQuery[struct{}, tally](Room, "tally")
)

type line struct {
	text string // want `unexported`
}

type chat struct {
	Lines   node.EventLog[line]
	Members node.Members
}

var Chat = schema.MustDefine[chat]("chat", 1)
