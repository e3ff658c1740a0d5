/** In the state "mismatched", the node's release refuses a request that another may accept, and other nodes are tried. */
export type State = "connecting" | "open" | "reconnecting" | "mismatched" | "closed";

/** The address of a process: its kind and key. */
export type Process = `${string}/${string}`;

export interface Options {
  /** Of the socket, relative to the module. Default "socket". */
  url?: string | URL;
  /** With "string", 64-bit and big integers arrive as strings, which are not rounded. */
  integers?: "number" | "string";
  onState?(state: State): void;
}

export interface WatchOptions<Answer> {
  /** Of the query. Default {}. */
  message?: unknown;
  /** An answer that the service withholds is null. */
  onAnswer?(answer: Answer): void;
  /** The subscription goes on unless the error is final. */
  onError?(error: SegueError): void;
}

export interface FollowOptions<Event, Answer> extends WatchOptions<Answer> {
  /** The cursor to start after. Default: before the oldest retained event, or at the query's answer. */
  after?: string;
  /** A query whose answer precedes the events, and follows each gap and reset. */
  query?: string;
  onEvent?(event: Event): void;
  /** Events are no longer retained. */
  onGap?(missed: number): void;
  /** The process was replaced, so all that was received is void. */
  onReset?(): void;
}

export interface Subscription {
  close(): void;
}

export interface Follower extends Subscription {
  /** Resumes after the latest event. */
  readonly cursor: string;
}

export interface Connection {
  readonly state: State;
  /** Takes effect at most once. It is resent for up to a minute, and rejects with a SegueError. */
  call<Reply = unknown>(process: Process, name: string, message?: unknown): Promise<Reply>;
  /** Delivers the events of a stream in order and once each. */
  follow<Event = unknown, Answer = unknown>(process: Process, stream: string, options: FollowOptions<Event, Answer>): Follower;
  /** Delivers the answer of a query now, after each change and after each reconnect. */
  watch<Answer = unknown>(process: Process, query: string, options: WatchOptions<Answer>): Subscription;
  /** Ends all subscriptions, and rejects all unanswered calls. */
  close(): void;
}

export class SegueError extends Error {
  private constructor();
  /** A code of Segue or of the service. After "outcome_unknown", a call may have taken effect. */
  readonly code: string;
  /** Of an error type that the service has declared. */
  readonly data?: unknown;
  /** The handler of the call has run. */
  readonly ran: boolean;
  /** The call or subscription has ended. */
  readonly final: boolean;
}

/** Opens one WebSocket, and reopens it until the connection is closed. */
export function connect(options?: Options): Connection;
