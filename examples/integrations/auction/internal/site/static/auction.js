import { connect } from "/live/segue.js";

const $ = (id) => document.getElementById(id);
// Amounts stay decimal strings, which Intl formats exactly.
const money = new Intl.NumberFormat("en-US", { style: "currency", currency: "USD" }).format;
const clock = new Intl.DateTimeFormat("en-US", { timeStyle: "medium", hourCycle: "h23" }).format;

let lot; // the latest summary
let placing = false;

const live = connect({
  onState: (state) => (state === "open" ? show("connection", "Live", "live") : show("connection", "Reconnecting")),
});
const clear = () => $("bids").replaceChildren();
live.watch("lot/1", "summary", { onAnswer: render });
live.follow("lot/1", "bids", { onEvent: list, onGap: clear, onReset: clear });
live.follow("lot/1", "notices", { onEvent: ({ amount }) => show("result", `You were outbid at ${money(amount)}.`, "failed") });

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

function list(bid) {
  $("bids").prepend(element("li",
    element("small", bid.number), element("bdi", bid.bidder),
    element("small", clock(new Date(bid.at))), element("b", money(bid.amount))));
}

function render(summary) {
  lot = summary;
  show("viewers", String(lot.viewers));
  show("title", lot.title);
  show("release", lot.release);
  show("server", lot.server);
  show("closes", closingTime(lot.zone));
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

$("offer").onsubmit = async (event) => {
  event.preventDefault();
  const offer = { bidder: $("bidder").value, amount: $("amount").value || lot.minimum };
  placing = true;
  tick();
  show("result", "Placing your bid…");
  try {
    await live.call("lot/1", "bid", offer);
    $("amount").value = "";
    show("result", `Your bid of ${money(offer.amount)} was accepted.`);
  } catch (error) {
    show("result", error.message, "failed");
  }
  placing = false;
  tick();
};

setInterval(tick, 1000);
