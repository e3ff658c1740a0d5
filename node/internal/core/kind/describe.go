package kind

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/segue-cluster/segue/handoff"
)

// Options describes the options of a kind that differ from their defaults, as texts by name. It is part of the wire format.
type Options map[string]string

const (
	optionExpiry  = "ExpireIdle"
	optionMirrors = "Mirrors"
	optionUnset   = "none"
)

// Options describes k. Its durability is a parameter, because the node supplies the default.
func (k *Kind) Options(durability handoff.Durability) Options {
	o, defaults := k.describe(durability), new(Kind).describe(handoff.Volatile)
	maps.DeleteFunc(o, func(name, value string) bool { return defaults[name] == value })

	return o
}

// Mirrored reports whether the kind has a mirror.
func (o Options) Mirrored() bool { return o[optionMirrors] != "" }

func (k *Kind) describe(durability handoff.Durability) Options {
	limits := k.Limits.WithDefaults()
	o := Options{
		"Durable":             [...]string{handoff.Volatile: "off", handoff.Async: "async", handoff.Sync: "sync"}[durability],
		optionMirrors:         strconv.Itoa(k.Mirrors),
		"WhenLost(Empty)":     strconv.FormatBool(k.StartEmpty),
		"NonBlocking":         strconv.FormatBool(k.NonBlocking),
		"KeepDecoded":         strconv.FormatBool(k.KeepDecoded),
		"Pure":                strconv.FormatBool(k.Pure),
		"PureLoader":          strconv.FormatBool(k.PureLoader),
		"Loader":              strconv.FormatBool(k.Load != nil),
		"OnActivate":          strconv.FormatBool(k.Activate != nil),
		"Limits.Mailbox":      strconv.Itoa(limits.Mailbox),
		"Limits.MailboxBytes": strconv.Itoa(limits.MailboxBytes),
		"Limits.Lanes":        strconv.Itoa(limits.Lanes),
		"Limits.LaneReplies":  strconv.Itoa(limits.LaneReplies),
		"Limits.Once":         strconv.Itoa(limits.Once),
		"Limits.OnceReplies":  strconv.Itoa(limits.OnceReplies),
		"Limits.OnceIDs":      strconv.Itoa(limits.OnceIDs),
	}

	if k.IdleTimeout > 0 {
		o[optionExpiry] = k.IdleTimeout.String()
	}

	if k.MaxActivations > 0 {
		o["MaxActivations"] = strconv.Itoa(k.MaxActivations)
	}

	o.addRetry("DefaultRetry", k.Retry)

	for name, m := range k.Handlers {
		o.addRetry("Retry of "+name, m.Retry)
	}

	return o
}

func (o Options) addRetry(name string, r *RetryPolicy) {
	if r != nil {
		o[name] = fmt.Sprintf("%d attempts, %v to %v apart", r.Attempts, r.Delay, r.MaxDelay)
	}
}

// Value returns the text of an option, even if it has its default.
func (o Options) Value(name string) string {
	return cmp.Or(o[name], new(Kind).describe(handoff.Volatile)[name], optionUnset)
}

// Differences returns the sorted names of the options that have another value in other.
func (o Options) Differences(other Options) []string {
	names := slices.Concat(slices.Collect(maps.Keys(o)), slices.Collect(maps.Keys(other)))
	slices.Sort(names)

	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return o[name] == other[name] })
}

// IdleTimeout returns 0 if the kind does not expire.
func (o Options) IdleTimeout() time.Duration {
	timeout, _ := time.ParseDuration(o[optionExpiry]) // 0 without the option

	return timeout
}
