import { Duration, Handler, JobHandler, JobRef, Message, PauseReason, Schedule, Signalled, StepHandler, StepHandlersByKind, StepMessage, WorkOptions } from './index.js';

/** Makes the argument of a handler: `message('17', { key: 'acme' })`. Its steps run without being stored, and its sleeps and waits end at once. */
export function message(data?: unknown, fields?: Partial<Omit<Message, 'data' | 'priority'>> & { priority?: number | string }): StepMessage;

/** How one delivery ended. */
export interface Settled {
  message: Message;
  result: 'ack' | 'nack' | 'reject' | 'snooze';
  reason: string;
  /** What {@link RetryAfter} asked for, for instance `5000ms`; else `""`. */
  delay: string;
  /** Of a failure; an agent keeps it as part of the reason. */
  stack?: string;
  /** Set if a queue's `unknown_kind_grace` would cover the failure. */
  cause?: 'unknown_kind' | 'invalid_payload';
  /** Of a snooze. */
  scope?: 'job' | 'key' | 'queue';
  /** Set if the snooze is a pause. */
  pause?: PauseReason;
  /** The run slept or waited before any new step. */
  no_work?: boolean;
  /** If the handler has corrected it. */
  cost?: number;
  output?: unknown;
}

export interface FakeAgentOptions {
  /** Names of the levels of all queues, the highest first. Default: high, medium, low. */
  levels?: string[];
  /** The queues of capsules. Default: a capsule has the queue of its own name. */
  capsules?: Record<string, string[]>;
  /** Milliseconds. Default: a minute. Leases do not end here. */
  lease?: number;
  /** After so many a message that fails is dead. Default: 5. */
  maxAttempts?: number;
  /** The time limit of each attempt, which runs in real time. Default: none. */
  timeout?: Duration;
  /** The limit for the total size of a job's step values, like `steps.max_bytes`. Default: 1 MiB. */
  maxStepBytes?: number;
  /** Decides whether a running job should give up its slot. With it, jobs ask from their start on, as in a queue with `steps.give_way`. */
  giveWay?: boolean | ((running: Message) => boolean);
}

/**
 * An agent in memory, on a socket of its own, for tests of workers and publishers. Every queue is there. Time does not pass: what is delayed or
 * snoozed or backs off comes at once. Tenants have no shares. Duplicates are dropped, and every queue has a history and lets apps cancel.
 * Every queue stores steps, and a sleep pauses its job only once. A job that waits for a signal stays paused until `signal` or `timeOut`.
 */
export class FakeAgent {
  constructor(options?: FakeAgentOptions);
  /** For `FAIRLEAD_SOCKET`, or the option `socket`. */
  readonly address: string;
  /** In the order in which it happened. */
  readonly settled: Settled[];
  /** Rejected, or failed too often. */
  readonly dead: Message[];
  readonly waiting: Message[];
  /** In the order in which they were emitted. None of them becomes a job. */
  readonly events: RecordedEvent[];
  /** The schedules that are set, by queue, tenant and name. None of them publishes a job. */
  readonly schedules: (Schedule & { data: Buffer })[];
  /** The calls of `setPlan`, in order. They change nothing else, and a call for all queues resolves with none. */
  readonly plans: { key: string; plan: string | null; queue?: string }[];
  /** The runs of steps with a cost, in order. Each has its real cost once the step is stored, and otherwise the declared one. */
  readonly charges: { seq: number; key: string; step: string; cost: number }[];
  /** Sends a signal to a job of this agent. */
  signal(queue: string, name: string, value: unknown, to: JobRef): Promise<Signalled>;
  /** Lets a job's wait for this signal time out, unless the job has the signal. The wait need not have begun. */
  timeOut(queue: string, name: string, job: JobRef): void;
  /** Opens the socket. Until `stop`, `FAIRLEAD_SOCKET` and `FAIRLEAD_ADMIN_SOCKET` point to it. */
  start(): Promise<this>;
  /** Breaks all connections, as a killed agent does. It knows its messages if it is started again. */
  stop(): Promise<void>;
  /** Works until no job of the capsule is left, except those that wait for a signal. */
  work(capsule: string, handlers: StepHandler | StepHandlersByKind | readonly JobHandler[], options?: Omit<WorkOptions, 'signal' | 'socket'>): Promise<void>;
  work(capsule: string, handler: Handler, options?: Omit<WorkOptions, 'signal' | 'socket'>): Promise<void>;
  /** Resolves when the condition holds. It is asked after each request. */
  until(condition: () => boolean): Promise<void>;
  /** Takes a message away from the handler that works on it. */
  revoke(message: Message, reason?: 'cancelled' | 'expired' | 'lease_lost' | 'timeout'): void;
}

/** An event that was emitted. */
export interface RecordedEvent {
  topic: string;
  data: Buffer;
  key: string;
  id: string;
  /** The headers of the call, by their names in lower case. */
  options: Record<string, string>;
}
