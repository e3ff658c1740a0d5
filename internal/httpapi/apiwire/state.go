package apiwire

// StatePrefix begins the path of a process's description and state.
const StatePrefix = "/v1/states/"

// MaxPutBody is the size limit of a request with a state, in bytes.
const MaxPutBody = 64 << 20
