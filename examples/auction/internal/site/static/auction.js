const RETRY_WINDOW = 60_000; // well within the two minutes for which a lot remembers request IDs

const $ = (id) => document.getElementById(id);
// Amounts stay decimal strings, which Intl formats exactly.
const money = new Intl.NumberFormat("en-US", { style: "currency", currency: "USD" }).format;
const clock = new Intl.DateTimeFormat("en-US", { timeStyle: "medium", hourCycle: "h23" }).format;
const backoff = (attempt) =>
  new Promise((resolve) => setTimeout(resolve, Math.min(200 * 2 ** attempt, 3000) * (0.5 + Math.random())));
const randomID = () => crypto.getRandomValues(new Uint32Array(4)).join("-");
const viewer = (sessionStorage.viewer ??= randomID());

let lot; // the latest summary
let cursor = ""; // a new connection resumes after it
let placing = false;

function connect(attempt = 0) {
  const socket = new WebSocket(`${location.origin.replace("http", "ws")}/feed?viewer=${viewer}&after=${cursor}`);
  socket.onmessage = ({ data }) => {
    attempt = 0;
    show("connection", "Live", "live");
    const message = JSON.parse(data);
    if (message.lot) render(message);
    else list(message);
  };
  socket.onclose = async () => {
    show("connection", "Reconnecting");
    await backoff(attempt);
    connect(attempt + 1);
  };
}

function show(id, textContent, className = "") {
  if ($(id).textContent !== textContent) Object.assign($(id), { textContent, className });
}

// Strings become text nodes, never markup.
function element(tag, ...children) {
  const node = document.createElement(tag);
  node.append(...children);
  return node;
}

function closingTime(timeZone) {
  return new Date(lot.closes).toLocaleString("en-US", {
    timeZone, timeZoneName: "short", month: "short", day: "numeric", hour: "2-digit", minute: "2-digit", hourCycle: "h23",
  });
}

// After a gap or a reset, the list starts over with the oldest retained bid.
function list({ type, event: bid, cursor: after }) {
  cursor = after;
  if (type !== "event") return $("bids").replaceChildren();
  $("bids").prepend(element("li",
    element("small", bid.number), element("bdi", bid.bidder),
    element("small", clock(new Date(bid.at))), element("b", money(bid.amount))));
}

function render(update) {
  lot = update.lot;
  show("viewers", String(lot.viewers));
  show("title", lot.title);
  show("release", lot.release);
  show("server", update.server);
  show("closes", closingTime(update.zone));
  show("closes-local", closingTime());
  if (lot.closed) show("standing", lot.bids ? "Sold for" : "Unsold at");
  else show("standing", lot.bids ? "Leading bid" : "Opening price");
  show("price", money(lot.bids ? lot.price : lot.minimum));
  show("minimum", money(lot.minimum));
  tick();
}

function tick() {
  if (!lot) return;
  const s = Math.max(0, Math.floor((new Date(lot.closes) - Date.now()) / 1000));
  show("remaining", lot.closed ? "Closed" : `${Math.floor(s / 3600)} h ${Math.floor(s / 60) % 60} min ${s % 60} s`);
  $("place").disabled = placing || lot.closed;
}

// All attempts carry the same key, so the bid is placed at most once.
async function place(offer) {
  const headers = { "Content-Type": "application/json", "Idempotency-Key": randomID() };
  const signal = AbortSignal.timeout(RETRY_WINDOW);
  for (let attempt = 0; !signal.aborted; attempt++) {
    const response = await fetch("/bids", { method: "POST", headers, body: JSON.stringify(offer), signal }).catch(() => null);
    if (response?.ok) return;
    if (response && response.status < 500) throw new Error((await response.text()).trim());
    await backoff(attempt);
  }
  throw new Error("No answer from the saleroom. Check the list before you bid again.");
}

$("offer").onsubmit = async (event) => {
  event.preventDefault();
  const offer = { bidder: $("bidder").value, amount: $("amount").value || lot.minimum };
  placing = true;
  tick();
  show("result", "Placing your bid…");
  try {
    await place(offer);
    $("amount").value = "";
    show("result", `Your bid of ${money(offer.amount)} was accepted.`);
  } catch (error) {
    show("result", error.message, "failed");
  }
  placing = false;
  tick();
};

setInterval(tick, 1000);
connect();
