package apiwire

// HeaderProgress with the value "true" asks the server not to block while the checks before a rollout run. The
// server answers with a retryable error that describes their progress, and the client repeats the request.
const HeaderProgress = "Segue-Progress"
