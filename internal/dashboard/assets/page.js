// Keeps the page up to date. The server makes it; here it is asked for again when
// something happened, and what differs is put in place.

const here = location.origin + location.pathname + location.search; // without a password that was in the address
const link = document.getElementById('link');
const main = () => document.querySelector('main');
const pause = (ms) => new Promise((done) => setTimeout(done, ms));

let news = false; // since the last look
let wake = () => {}; // ends the wait for the next one
let since = new Date();

function tell() {
  news = true;
  wake();
}

// patch makes an element like a fresh one, and keeps what is the same: so focus,
// selection and scrolling stay.
function patch(old, fresh) {
  if (old.isEqualNode(fresh)) return;

  if (old.nodeName !== fresh.nodeName) {
    old.replaceWith(fresh);
    return;
  }

  if (old.nodeType !== Node.ELEMENT_NODE) {
    old.data = fresh.data;
    return;
  }

  for (const { name } of [...old.attributes]) if (!fresh.hasAttribute(name)) old.removeAttribute(name);
  for (const { name, value } of fresh.attributes) if (old.getAttribute(name) !== value) old.setAttribute(name, value);

  const before = [...old.childNodes];
  const after = [...fresh.childNodes];
  after.forEach((node, i) => (before[i] ? patch(before[i], node) : old.append(node)));
  before.slice(after.length).forEach((node) => node.remove());
}

async function look() {
  const answer = await fetch(here, { signal: AbortSignal.timeout(10_000) });
  if (!answer.ok && answer.status !== 404) throw new Error(answer.statusText);

  const fresh = new DOMParser().parseFromString(await answer.text(), 'text/html');
  document.title = fresh.title;
  patch(main(), fresh.querySelector('main'));
}

// follow tells of each event until the stream or the interest in it ends.
async function follow(signal) {
  const answer = await fetch(new URL(`v1/events?since=${main().dataset.index}`, here), { headers: { Accept: 'text/event-stream' }, signal });
  if (!answer.ok) return;

  const stream = answer.body.pipeThrough(new TextDecoderStream()).getReader();
  for (let part = await stream.read(); !part.done; part = await stream.read()) {
    if (part.value.includes('data:')) tell();
  }
}

async function listen() {
  for (;;) {
    const hidden = new AbortController();
    const leave = () => document.hidden && hidden.abort(); // a browser has few connections
    document.addEventListener('visibilitychange', leave);
    if (!document.hidden) await follow(hidden.signal).catch(() => {});
    document.removeEventListener('visibilitychange', leave);
    tell(); // the node may be gone, or have no place for another reader
    await pause(2000);
  }
}

async function watch() {
  for (;;) {
    if (!news) await Promise.race([pause(1000 * main().dataset.every), new Promise((done) => (wake = done))]);
    news = false;
    if (document.hidden) continue;

    try {
      await look();
      since = new Date();
      link.textContent = '';
    } catch {
      document.title = 'disconnected';
      link.textContent = `Connection lost. Showing the state at ${since.toLocaleTimeString()}.`;
    }

    await pause(250); // many events may come at once
  }
}

document.addEventListener('visibilitychange', tell);
document.addEventListener('focusin', (e) => e.target.matches('code') && getSelection().selectAllChildren(e.target)); // to be copied

if (main().dataset.every !== '0') {
  listen();
  watch();
}
