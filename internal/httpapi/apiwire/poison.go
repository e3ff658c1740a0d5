package apiwire

// PoisonRequest appears in the detail of an error response if the request may have crashed the nodes that ran it.
// Clients match this text to avoid retrying such a request, so it must not change.
const PoisonRequest = "it may have ended them"
