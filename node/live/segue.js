// The browser's side of Segue's package live. segue.d.ts describes the API, and docs/internals/streams.md the protocol.

const PROTOCOL = "segue.2";
const SILENCE = 15_000; // three heartbeats
const PONG_AFTER = 2_000;
const RESEND_WINDOW = 60_000; // half the time for which a process remembers a request ID
const MAX_REPLY_WAIT = 600_000; // after that window, for a call or reply that is still crossing a slow link
const MAX_INTERRUPTIONS = 3; // a call that keeps breaking connections may be crashing nodes
const SERVICE_RESTART = 1012;
const UNKNOWN_LOGIN = "?"; // matches no member, so the node replies with the login and does not run the call
const MAX_LOGINS = 1024;

const CONFIRMATIONS = 2; // refusals on new sockets; the first may overtake the response that renews the cookie
const UNDO_WINDOW = 3_600_000; // for which a subscription outlasts its refusal by a new release
const QUICK_PROBES = 20; // attempts without backoff to find a node of this page's release
const URGENT_PAUSE = 2_000; // longest mean pause between probes while the page awaits an outcome
const IDLE_PAUSE = 15_000; // likewise, at other times
const CALM = 5_000; // a time without probes that ends their backoff

// The schema versions of the release that served this file, unless its URL has others.
const versions = new Map([...new URLSearchParams("{{versions}}"), ...new URL(import.meta.url).searchParams]);

const versionsOf = (kind, name) => (versions.get(`${kind}.${name}`) ?? "1.1").split(".").map(Number);
const processOf = ({ frame }) => `${frame.kind}/${frame.key}`;
const accessOf = ({ frame }) => JSON.stringify([frame.kind, frame.key, frame.name]);
const lacksLogin = ({ frame }) => frame.login === UNKNOWN_LOGIN;
// A call that a node is working on awaits its outcome.
const isSpent = (call) => (call.overdue || call.interruptions >= MAX_INTERRUPTIONS) && (!call.link || lacksLogin(call));
const expiryOf = (call) => call.problem ?? { code: "unreachable", message: "no node has answered" };
const isDeclared = ({ frame }) => [frame.name, frame.stream].every((x) => x === undefined || versions.has(`${frame.kind}.${x}`));
const backoff = (attempt, limit = 4000) => Math.min(100 * 2 ** attempt, limit) * (0.5 + Math.random());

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

// Reports an error after which a subscription goes on.
const warn = (request, problem) => request.isCall || notify(request.handlers.onError, new SegueError(problem, false));

export const connect = (options = {}) => new Connection(options);

// A Link is one WebSocket. It keeps the cookies and the node of its handshake.
class Link {
  hello; // the node's limits and release; unset before its greeting and after close
  sent = new Map(); // the requests that the node is working on, by ID
  logins = new Map(); // hashes of this socket's members, by access
  age; // since the greeting
  #socket;
  #handlers;
  #timer; // ends a silent connection
  #sinceSent;
  #lastID = 0;
  #pieces = ""; // of an unfinished event

  constructor(url, serial, handlers) {
    this.serial = serial;
    this.#handlers = handlers;
    this.#socket = new WebSocket(url, PROTOCOL);
    this.#socket.onmessage = ({ data }) => this.#receive(data);
    this.#socket.onclose = ({ code }) => handlers.onLost(this, code !== SERVICE_RESTART);
    this.#expectMessage();
  }

  // Sends a request, or returns the problem that prevents it.
  submit(request) {
    if (request.isCall && request.age() >= RESEND_WINDOW) return expiryOf(request); // timers stop while a device sleeps
    if (lacksLogin(request)) request.frame.login = this.logins.get(accessOf(request)) ?? UNKNOWN_LOGIN;
    const frame = { ...request.frame, id: ++this.#lastID };
    if (request.isCall && request.mayHaveRun) frame.expires = Math.ceil((this.age() + RESEND_WINDOW - request.age()) / 1000);
    const size = new TextEncoder().encode(JSON.stringify(frame)).length;
    if (size > this.hello.bytes) return { code: "too_large", message: `the request has ${size} bytes, the limit is ${this.hello.bytes}` };
    Object.assign(request, { link: this, id: frame.id });
    this.sent.set(frame.id, request);
    this.send(lacksLogin(request) ? { ...frame, message: undefined } : frame);
  }

  send(frame) {
    this.#socket.send(JSON.stringify(frame));
    this.#sinceSent = stopwatch();
  }

  forget(request) {
    this.sent.delete(request.id);
    request.link = undefined;
  }

  close(broken = false) {
    clearTimeout(this.#timer);
    this.#socket.onmessage = this.#socket.onclose = null;
    this.#socket.close();
    this.hello = undefined;
    for (const request of this.sent.values()) {
      request.mayHaveRun ||= !lacksLogin(request);
      if (broken && request.isCall && !lacksLogin(request)) request.interruptions++;
      this.forget(request);
    }
  }

  #expectMessage() {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#handlers.onLost(this, false), SILENCE);
  }

  #receive(text) {
    this.#expectMessage();
    // Heartbeats are answered here, because the timers of a background tab are throttled.
    if (this.hello && this.#sinceSent() > PONG_AFTER) this.send({ op: "pong" });
    const newline = text.indexOf("\n");
    const id = Number(text.slice(0, newline));
    const body = text.slice(newline + 1);
    if (id === 0) return body ? this.#greeted(parseEvent(body)) : undefined;
    const events = this.#join(body);
    if (this.sent.has(id)) this.#handlers.onEvents(this.sent.get(id), events);
  }

  // Returns the events that a piece completes.
  #join(piece) {
    this.#pieces += piece;
    if (!piece.endsWith("\n\n")) return [];
    const events = this.#pieces.split("\n\n").slice(0, -1);
    this.#pieces = "";
    return events.map(parseEvent);
  }

  #greeted({ type, data }) {
    if (type !== "hello") return;
    this.hello = data;
    this.#sinceSent = this.age = stopwatch();
    this.#handlers.onGreeted();
  }
}

// A Connection carries its requests on one link. A refusal may be due to that link's cookies or release, so the request
// is repeated on a second link, the probe. If the probe accepts it, all requests move there. Otherwise they are left alone.
class Connection {
  #options;
  #url;
  #state = "connecting";
  #requests = new Set(); // unanswered calls and open subscriptions, oldest first
  #acceptedBy = new Set(); // the releases that have accepted a request
  #links = 0; // opened so far
  #link;
  #attempt = 0;
  #timer; // opens the next link
  #probe;
  #probes = 0; // in a row
  #probeTimer; // opens the next probe
  #probePause; // the limit with which that timer was set
  #sinceProbe = stopwatch();

  constructor(options) {
    this.#options = options;
    this.#url = new URL(options.url ?? "socket", import.meta.url).href.replace(/^http/, "ws");
    this.#link = this.#open();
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
        call.overdue = true;
        call.expiry = setTimeout(() => this.#fail(call, expiryOf(call)), MAX_REPLY_WAIT);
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
        request.link?.send({ op: "cancel", id: request.id });
        this.#remove(request);
        if (request.refusal) this.#flush();
      },
    };
  }

  #add(request) {
    request.frame.quoted = this.#options.integers === "string";
    this.#requests.add(Object.assign(request, { attempt: 0, acceptedBy: new Set(), refusedBy: new Set() }));
    this.#flush();
  }

  #remove(request) {
    clearTimeout(request.expiry);
    this.#requests.delete(request);
    request.link?.forget(request);
  }

  #setState(state) {
    if (state === this.#state || this.#state === "closed") return;
    this.#state = state;
    notify(this.#options.onState, state);
  }

  #open() {
    return new Link(this.#url, ++this.#links, {
      onGreeted: () => this.#flush(),
      onEvents: (request, events) => this.#receive(request, events),
      onLost: (link, broken) => {
        link.close(broken);
        if (link === this.#probe) this.#endProbe();
        else this.#reconnect();
        this.#flush();
      },
    });
  }

  #disconnect() {
    clearTimeout(this.#timer);
    this.#link.close();
    this.#probe?.close();
    this.#probe = undefined;
    for (const request of this.#requests) request.paused = false;
  }

  #reconnect() {
    // Only a connection that has lasted ends the backoff, since a failing node may still accept sockets.
    if (this.#link.age?.() > PONG_AFTER) this.#attempt = this.#probes = 0;
    this.#disconnect();
    this.#timer = setTimeout(() => (this.#link = this.#open()), backoff(this.#attempt++));
    this.#setState("reconnecting");
  }

  // Ends the calls that may no longer be sent, sends the requests that are due, and keeps the probes going.
  #flush() {
    for (const request of this.#requests) {
      if (this.#state === "closed") this.#fail(request, { code: "closed", message: "the connection was closed" });
      else if (isSpent(request)) this.#fail(request, expiryOf(request));
    }
    this.#feed(this.#link, (request) => !this.#isRefused(request));
    if (this.#probe?.hello) this.#feedProbe(this.#probe);
    const refused = this.#link.hello ? [...this.#requests].filter((request) => this.#isRefused(request)) : [];
    this.#planProbe(this.#probe ? [] : refused.filter((request) => !request.paused));
    if (this.#link.hello) this.#setState(refused.some(({ refusal }) => refusal.reported) ? "mismatched" : "open");
  }

  // Sends the requests that belong on a link, as far as its node's limits allow.
  #feed(link, belongs) {
    let calls = 0;
    const held = new Set(); // processes with a call that awaits its login, which later calls must not overtake
    for (const request of this.#requests) {
      if (!link.hello || request.paused || !belongs(request)) continue;
      if (request.isCall && (++calls > link.hello.calls || held.has(processOf(request)))) continue;
      const problem = request.link ? undefined : link.submit(request);
      if (problem) this.#fail(request, problem);
      else if (lacksLogin(request)) held.add(processOf(request));
    }
  }

  #fail(request, problem) {
    request.mayHaveRun ||= request.link && !lacksLogin(request);
    this.#remove(request);
    if (request.isCall && request.mayHaveRun && !problem.ran) {
      problem = { code: "outcome_unknown", message: `the call may have taken effect: ${problem.message}` };
    }
    notify(request.handlers.onError ?? reportError, new SegueError(problem));
    queueMicrotask(() => this.#flush());
  }

  #receive(request, events) {
    const { link, handlers } = request;
    if (events[0]?.type !== "end") this.#accepted(link, request);
    for (const { cursor, type, data } of events) {
      if (request.link !== link) return; // a callback has closed it
      if (cursor) request.frame.after = cursor;
      if (cursor || type === "answer") request.attempt = 0;
      if (type === "event") notify(handlers.onEvent, data);
      if (type === "answer") notify(handlers.onAnswer, data);
      if (type === "gap") notify(handlers.onGap, data.missed);
      if (type === "reset") notify(handlers.onReset);
      if (type === "problem") warn(request, data);
      if (type === "end") this.#ended(link, request, data);
      if (type === "answer" && request.isCall) this.#remove(request);
      if (type === "end" || request.isCall) this.#flush();
    }
  }

  #accepted(link, request) {
    const { release } = link.hello;
    this.#acceptedBy.add(release);
    request.acceptedBy.add(release);
    request.refusedBy.delete(release);
    if (!request.refusal) return;
    request.refusal = request.problem = undefined;
    if (link === this.#probe) {
      this.#link.close();
      [this.#link, this.#probe] = [link, undefined];
    }
    queueMicrotask(() => this.#flush());
  }

  #ended(link, request, problem) {
    link.forget(request);
    request.mayHaveRun ||= problem.unknown || problem.ran;
    if (problem.login) return this.#identified(link, request, problem);
    const outdated = problem.elsewhere && problem.code !== "forbidden" && isDeclared(request);
    if (problem.retry && !outdated) return this.#pause(link, request, problem);
    const fault = !request.isCall && ["bad_request", "unknown_message", "not_yet_served", "internal"].includes(problem.code);
    const denied = problem.code === "forbidden" && !problem.final && !problem.ran;
    if (outdated || fault || denied) return this.#refused(link, request, problem, outdated);
    if (request.isCall) this.#accepted(link, request);
    this.#fail(request, problem);
  }

  // The node has authorized a call, but as another member than the call names.
  #identified(link, call, problem) {
    // If this link has named that member itself, its cookies may be stale.
    if (link.logins.get(accessOf(call)) === call.frame.login) return this.#refused(link, call, problem, false);
    if (link.logins.size >= MAX_LOGINS) link.logins.clear();
    link.logins.set(accessOf(call), problem.login);
    this.#accepted(link, call);
    if (!lacksLogin(call)) this.#fail(call, problem);
  }

  #pause(link, request, problem) {
    request.problem = problem;
    request.paused = true;
    if (link === this.#probe) request.refusal.serial = link.serial;
    setTimeout(() => {
      request.paused = false;
      this.#flush();
    }, backoff(request.attempt++));
    warn(request, problem);
  }

  // A refused request is sent only on a link that is newer than the one that refused it.
  #isRefused({ refusal }) {
    return refusal?.serial >= this.#link.serial;
  }

  #refused(link, request, problem, outdated) {
    const { release } = link.hello;
    if (problem.code === "internal") request.acceptedBy.delete(release);
    if (!request.acceptedBy.has(release)) request.refusedBy.add(release);
    if (this.#sinceProbe() > CALM && ![...this.#requests].some(({ refusal }) => refusal)) this.#probes = 0;
    const refusal = (request.refusal ??= { confirmations: -1, age: stopwatch() });
    Object.assign(refusal, { confirmations: refusal.confirmations + 1, serial: link.serial, release, problem, outdated });
    refusal.revoked ||= refusal.confirmations > 0 && request.acceptedBy.has(release);
    request.problem = problem;
    this.#judge(request);
  }

  // Fails a refused request, unless a probe may yet succeed.
  #judge(request) {
    const { refusal } = request;
    const { problem, release } = refusal;
    if (problem.code === "forbidden" && refusal.confirmations < CONFIRMATIONS) return;
    // If only other releases have accepted the subscription, or else the page, an undo may cure the refusal.
    const acceptedBy = request.acceptedBy.size > 0 ? request.acceptedBy : this.#acceptedBy;
    const curable = !request.isCall && !refusal.revoked && acceptedBy.size > 0 && !acceptedBy.has(release);
    if (!refusal.outdated && !(curable && refusal.age() < UNDO_WINDOW)) {
      this.#link.logins.clear();
      return this.#fail(request, problem);
    }
    if (refusal.reported) return;
    refusal.reported = true;
    warn(request, problem);
  }

  #planProbe(waiting) {
    const urgent = waiting.some(({ isCall, refusal }) => isCall || !refusal.reported);
    const pause = waiting.length > 0 && (urgent ? URGENT_PAUSE : IDLE_PAUSE);
    if (pause === this.#probePause) return;
    this.#probePause = pause;
    clearTimeout(this.#probeTimer);
    if (!pause) return;
    const attempt = waiting.some(({ refusal }) => refusal.outdated) ? Math.max(this.#probes - QUICK_PROBES, 0) : 3 * this.#probes;
    this.#probeTimer = setTimeout(() => {
      this.#probes++;
      this.#sinceProbe = stopwatch();
      this.#probe = this.#open();
      this.#flush();
    }, backoff(attempt, pause));
  }

  #feedProbe(probe) {
    const { release } = probe.hello;
    // A page must not move to and fro between two releases that each refuse one of its subscriptions.
    const harmful = [...this.#requests].some(({ isCall, refusal, refusedBy }) => !isCall && !refusal && refusedBy.has(release));
    // A release whose filter has panicked would accept the subscription, and then panic again.
    const futile = ({ refusal }) => refusal.serial === probe.serial || (refusal.problem.code === "internal" && refusal.release === release);
    if (!harmful) this.#feed(probe, (request) => this.#isRefused(request) && !futile(request));
    if (probe === this.#probe && probe.sent.size === 0) this.#endProbe();
  }

  // A probe without an answer counts half, since a browser cannot tell a 401 of middleware from a node that is down.
  #endProbe() {
    const probe = this.#probe;
    probe.close();
    this.#probe = undefined;
    for (const request of this.#requests) {
      if (!this.#isRefused(request) || request.refusal.serial === probe.serial || request.paused) continue;
      request.refusal.confirmations += 0.5;
      this.#judge(request);
    }
  }
}
