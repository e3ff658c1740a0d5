package cli

import "cmp"

// locate selects the node to talk to: by address, or else by context, a named cluster in the user's config.yaml. A
// context's token is used only with that context's address, so that it is never sent to another node.
func (a *app) locate() error {
	if a.addr != "" && a.context != "" {
		return usagef("--addr and --context both select a node; use only one")
	}

	name := cmp.Or(a.context, a.variable("SEGUE_CONTEXT"))
	if a.context == "" && a.addr == "" {
		a.addr = a.variable("SEGUE_ADDR")
		if a.addr != "" && name != "" {
			a.Notef("warning: SEGUE_ADDR overrides SEGUE_CONTEXT=%s", name)
		}
	}

	if a.addr != "" {
		return nil
	}

	if name == "" && a.variable("SEGUE_ADDRESS") != "" {
		return usagef("unknown variable SEGUE_ADDRESS; did you mean SEGUE_ADDR?")
	}

	e, err := a.endpoint(name)
	if err != nil {
		return err
	}

	a.addr = cmp.Or(e.addr, defaultAddr)
	a.caFile = cmp.Or(a.caFile, e.caFile)

	if a.Getenv("SEGUE_TOKEN") == "" {
		a.tokenFile = cmp.Or(a.tokenFile, e.tokenFile)
	}

	return nil
}
