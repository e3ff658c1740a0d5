// Runs before the page, to observe its connections and to inject network faults.
window.network = { closeCodes: [], errors: [], offline: false, loseReply: false };

window.addEventListener("error", (event) => network.errors.push(event.message));

window.WebSocket = class extends WebSocket {
  #lost; // the ID of the call whose reply breaks the connection

  constructor(url, protocol) {
    super(network.offline ? url.replace("/socket", "/unreachable") : url, protocol);
    this.addEventListener("open", () => this.addEventListener("close", ({ code }) => this.#lost || network.closeCodes.push(code)));
    this.addEventListener("message", (event) => {
      if (!event.data.startsWith(`${this.#lost}\n`)) return;
      event.stopImmediatePropagation();
      this.close();
    });
  }

  send(text) {
    const { op, id, login } = JSON.parse(text);
    if (op === "call" && login !== "?" && network.loseReply) {
      network.loseReply = false;
      this.#lost = id;
    }
    super.send(text);
  }
};
