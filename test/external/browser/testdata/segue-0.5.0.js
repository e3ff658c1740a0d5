// The browser's side of Segue's package live. segue.d.ts describes the API.

const SILENCE = 15_000; // three heartbeats
const PONG_AFTER = 2_000;
const RESEND_WINDOW = 60_000; // half the time for which a process remembers a request ID
const MAX_INTERRUPTIONS = 3; // a call that keeps breaking connections may be crashing nodes
const QUICK_MOVES = 20; // attempts without backoff to find a node of this page's release
const SERVICE_RESTART = 1012;
const UNKNOWN_LOGIN = "?"; // matches no member, so the node replies with the login and does not run the call
const MAX_LOGINS = 1024;

// The schema versions of the release that served this file, unless its URL has others.
const versions = new Map([...new URLSearchParams("{{versions}}"), ...new URL(import.meta.url).searchParams]);

const versionsOf = (kind, name) => (versions.get(`${kind}.${name}`) ?? "1.1").split(".").map(Number);
const processOf = ({ frame }) => `${frame.kind}/${frame.key}`;
const accessOf = ({ frame }) => JSON.stringify([frame.kind, frame.key, frame.name]);
const lacksLogin = ({ frame }) => frame.login === UNKNOWN_LOGIN;
const backoff = (attempt) => Math.min(100 * 2 ** attempt, 4000) * (0.5 + Math.random());

// The wall clock can be set back, and the monotonic one may stop while the device sleeps.
function stopwatch() {
  const wall = Date.now();
  const monotonic = performance.now();
  return () => Math.max(Date.now() - wall, performance.now() - monotonic);
}

// An exception in the page's callback must not lose the events behind it.
function notify(callback, ...args) {
  try {
    callback?.(...args);
  } catch (error) {
    reportError(error);
  }
}

function target(process, name, message = {}) {
  const [, kind, key] = /^([^/]+)\/(.+)$/s.exec(process) ?? [];
  if (!key) throw new TypeError(`process ${process}: want "kind/key"`);
  if (name === undefined) return { kind, key };
  const [messageVersion, replyVersion] = versionsOf(kind, name);
  // The copy keeps all attempts equal.
  return { kind, key, name: String(name), message: JSON.parse(JSON.stringify(message)), messageVersion, replyVersion };
}

function parseEvent(text) {
  const fields = {};
  for (const line of text.split("\n")) {
    const colon = line.indexOf(": ");
    fields[line.slice(0, colon)] = line.slice(colon + 2);
  }
  return { cursor: fields.id, type: fields.event ?? (fields.data && "event"), data: fields.data && JSON.parse(fields.data) };
}

export class SegueError extends Error {
  name = "SegueError";

  constructor({ code, message, data, ran = false }, final = true) {
    super(message);
    Object.assign(this, { code, data, ran, final });
  }
}

export const connect = (options = {}) => new Connection(options);

class Connection {
  #options;
  #url;
  #state = "connecting";
  #socket;
  #limits; // from the node's greeting; unset while there is no connection
  #attempt = 0;
  #timer; // ends a silent connection, or begins the next
  #moveTimer; // leaves a node whose release is too old for this page
  #moves = 0;
  #sinceSent;
  #sinceOpened;
  #lastID = 0;
  #requests = new Set(); // unanswered calls and open subscriptions, oldest first
  #sent = new Map(); // those that the node is working on, by ID
  #logins = new Map(); // hashes of this socket's members, by access

  constructor(options) {
    this.#options = options;
    this.#url = new URL(options.url ?? "socket", import.meta.url).href.replace(/^http/, "ws");
    this.#open();
  }

  get state() {
    return this.#state;
  }

  call(process, name, message) {
    return new Promise((resolve, reject) => {
      const requestId = crypto.getRandomValues(new Uint32Array(4)).join("-");
      const frame = { op: "call", ...target(process, name, message), requestId, login: UNKNOWN_LOGIN };
      const call = { frame, isCall: true, age: stopwatch(), interruptions: 0, handlers: { onAnswer: resolve, onError: reject } };
      call.expiry = setTimeout(() => {
        this.#expire(call);
        this.#flush();
      }, RESEND_WINDOW);
      this.#add(call);
    });
  }

  follow(process, stream, handlers) {
    const frame = { op: "follow", ...target(process, handlers.query, handlers.message), stream: String(stream) };
    frame.after = String(handlers.after ?? "");
    frame.eventVersion = versionsOf(frame.kind, stream)[0];
    return this.#subscribe({ frame, handlers });
  }

  watch(process, query, handlers) {
    return this.#subscribe({ frame: { op: "watch", ...target(process, query, handlers.message) }, handlers });
  }

  close() {
    this.#disconnect();
    for (const request of this.#requests) {
      if (!request.isCall) this.#remove(request);
    }
    this.#setState("closed");
    this.#flush();
  }

  #subscribe(request) {
    this.#add(request);
    return {
      get cursor() {
        return request.frame.after;
      },
      close: () => {
        if (this.#sent.has(request.id)) this.#send(JSON.stringify({ op: "cancel", id: request.id }));
        this.#remove(request);
      },
    };
  }

  #add(request) {
    request.frame.quoted = this.#options.integers === "string";
    request.attempt = 0;
    this.#requests.add(request);
    this.#flush();
  }

  #remove(request) {
    clearTimeout(request.expiry);
    this.#requests.delete(request);
    this.#sent.delete(request.id);
  }

  #setState(state) {
    if (state === this.#state || this.#state === "closed") return;
    this.#state = state;
    notify(this.#options.onState, state);
  }

  #open() {
    this.#socket = new WebSocket(this.#url, "segue.1");
    this.#socket.onmessage = ({ data }) => this.#receive(data);
    this.#socket.onclose = ({ code }) => this.#reconnect(code !== SERVICE_RESTART);
    this.#expectMessage();
  }

  #expectMessage() {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#reconnect(false), SILENCE);
  }

  #disconnect() {
    clearTimeout(this.#timer);
    clearTimeout(this.#moveTimer);
    this.#socket.onmessage = this.#socket.onclose = null;
    this.#socket.close();
    this.#limits = this.#moveTimer = undefined;
    for (const request of this.#sent.values()) request.mayHaveRun ||= !lacksLogin(request);
    for (const request of this.#requests) request.paused = false;
    this.#sent.clear();
    this.#logins.clear();
  }

  #reconnect(broken) {
    for (const request of this.#sent.values()) {
      if (broken && request.isCall && !lacksLogin(request)) request.interruptions++;
    }
    // Only a connection that has lasted ends the backoff, since a failing node may still accept sockets.
    if (this.#limits && this.#sinceOpened() > PONG_AFTER) this.#attempt = 0;
    if (this.#limits && !this.#moveTimer) this.#moves = 0;
    const delay = this.#moveTimer ? 0 : backoff(this.#attempt++);
    this.#disconnect();
    this.#timer = setTimeout(() => this.#open(), delay);
    this.#setState("reconnecting");
  }

  #send(text) {
    this.#socket.send(text);
    this.#sinceSent = stopwatch();
  }

  // Sends the requests that are due, as far as the node's limits allow.
  #flush() {
    let calls = 0;
    const held = new Set(); // processes with a call that awaits its login, which later calls must not overtake
    for (const request of this.#requests) {
      if (this.#state === "closed") this.#fail(request, { code: "closed", message: "the connection was closed" });
      if (!this.#limits || request.paused) continue;
      if (request.isCall && (++calls > this.#limits.calls || held.has(processOf(request)))) continue;
      if (!this.#sent.has(request.id)) this.#submit(request);
      if (lacksLogin(request)) held.add(processOf(request));
    }
  }

  #submit(request) {
    if (request.isCall && (request.age() >= RESEND_WINDOW || request.interruptions >= MAX_INTERRUPTIONS)) {
      return this.#expire(request);
    }
    if (lacksLogin(request)) request.frame.login = this.#logins.get(accessOf(request)) ?? UNKNOWN_LOGIN;
    request.id = ++this.#lastID;
    const text = JSON.stringify({ ...request.frame, id: request.id });
    const size = new TextEncoder().encode(text).length;
    if (size > this.#limits.bytes) {
      return this.#fail(request, { code: "too_large", message: `the request has ${size} bytes, the limit is ${this.#limits.bytes}` });
    }
    this.#sent.set(request.id, request);
    this.#send(text);
  }

  #expire(call) {
    call.mayHaveRun ||= this.#sent.has(call.id) && !lacksLogin(call);
    this.#fail(call, call.problem ?? { code: "unreachable", message: "no node has answered" });
  }

  #fail(request, problem) {
    this.#remove(request);
    if (request.isCall && request.mayHaveRun && !problem.ran) {
      problem = { code: "outcome_unknown", message: `the call may have taken effect: ${problem.message}` };
    }
    notify(request.handlers.onError ?? reportError, new SegueError(problem));
    queueMicrotask(() => this.#flush());
  }

  #receive(text) {
    this.#expectMessage();
    // Heartbeats are answered here, because the timers of a background tab are throttled.
    if (this.#limits && this.#sinceSent() > PONG_AFTER) this.#send('{"op":"pong"}');
    const newline = text.indexOf("\n");
    const id = Number(text.slice(0, newline));
    for (const event of text.slice(newline + 1).split("\n\n").slice(0, -1).map(parseEvent)) {
      if (event.type === "hello") this.#greeted(event.data);
      else if (this.#sent.has(id)) this.#deliver(this.#sent.get(id), event);
    }
  }

  #greeted(limits) {
    this.#limits = limits;
    this.#sinceSent = this.#sinceOpened = stopwatch();
    this.#setState("open");
    this.#flush();
  }

  #deliver(request, { cursor, type, data }) {
    const { handlers } = request;
    if (cursor) request.frame.after = cursor;
    if (cursor || type === "answer") request.attempt = 0;
    if (type === "event") notify(handlers.onEvent, data);
    if (type === "answer") notify(handlers.onAnswer, data);
    if (type === "gap") notify(handlers.onGap, data.missed);
    if (type === "reset") notify(handlers.onReset);
    if (type === "problem") notify(handlers.onError, new SegueError(data, false));
    if (type === "end") this.#ended(request, data);
    if (!request.isCall) return;
    if (type === "answer") this.#remove(request);
    this.#flush();
  }

  #ended(request, problem) {
    const { kind, name, stream } = request.frame;
    const declared = [name, stream].every((x) => x === undefined || versions.has(`${kind}.${x}`));
    const outdated = problem.elsewhere && declared;
    this.#sent.delete(request.id);
    request.mayHaveRun ||= problem.unknown || problem.ran;
    if (problem.login) {
      if (this.#logins.size >= MAX_LOGINS) this.#logins.clear();
      this.#logins.set(accessOf(request), problem.login);
      if (lacksLogin(request)) return;
      // Request IDs belong to a member, so under another one the call could run again.
      if (request.mayHaveRun) return this.#fail(request, problem);
      request.frame.login = UNKNOWN_LOGIN;
    }
    if (!problem.retry && !outdated) return this.#fail(request, problem);

    request.problem = problem;
    request.paused = true;
    if (outdated) {
      this.#moveTimer ??= setTimeout(() => this.#reconnect(false), backoff(Math.max(this.#moves++ - QUICK_MOVES, 0)));
      this.#setState("mismatched");
    } else {
      setTimeout(() => {
        request.paused = false;
        this.#flush();
      }, backoff(request.attempt++));
    }
    if (!request.isCall) notify(request.handlers.onError, new SegueError(problem, false));
  }
}
