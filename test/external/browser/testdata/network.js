// Runs before the page, to observe its connections and to inject network faults.
window.network = { closeCodes: [], errors: [], offline: false, loseReply: false };

window.addEventListener("error", (event) => network.errors.push(event.message));

window.WebSocket = class extends WebSocket {
  constructor(url) {
    super(network.offline ? url.replace("/feed", "/unreachable") : url);
    this.addEventListener("open", () => this.addEventListener("close", ({ code }) => network.closeCodes.push(code)));
  }
};

const realFetch = fetch;
window.fetch = async (...args) => {
  const response = await realFetch(...args);
  if (!network.loseReply) return response;
  network.loseReply = false;
  throw new TypeError("connection reset");
};
