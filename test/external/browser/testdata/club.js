// The page of a club, which records all that it sees.
var seen = { texts: [], errors: [], states: [], answers: [], pieces: 0 };
var live;

window.WebSocket = class extends WebSocket {
  constructor(url, protocols) {
    super(url, protocols);
    this.addEventListener("message", ({ data }) => data.endsWith("\n") || seen.pieces++);
  }
};

var login = (name) => fetch(`/login?name=${name}`);
var say = (Text, key = "members") => live.call(`club/${key}`, "post", { Text }).then(() => "ok", (error) => error.code);
var onError = (error) => seen.errors.push(error.code + (error.final ? " final" : ""));
var follow = (key) => live.follow(`club/${key}`, "posts", { onEvent: (post) => seen.texts.push(`${post.From}: ${post.Text}`), onError });

async function start(module) {
  const { connect } = await import(module);
  live = connect({ url: "/live/socket", onState: (state) => seen.states.push(state) });
}
