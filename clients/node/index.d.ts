/// <reference types="node" />

/** Milliseconds, or text such as `'1h30m'`. */
export type Duration = number | string;

/** A message as a handler gets it. */
export interface Message {
  /** The payload as it was published. */
  data: Buffer;
  /** The tenant; `""` when there is none. */
  key: string;
  /** The level; 0 is the highest. */
  priority: number;
  queue: string;
  /** Its number in the queue. */
  seq: number;
  /** 1 at the first delivery. */
  attempt: number;
  /** As it was published; `""` when there is none. */
  id: string;
  /** Names are in lower case. */
  headers: Record<string, string>;
  /** `""` when there is none. */
  contentType: string;
  /** Grows with each new active consumer of a queue that has a single one; 0 in other queues. */
  fence: number;
  /** Names this delivery. */
  token: string;
  /** When it was stored. */
  enqueuedAt: Date;
  /** When this attempt is revoked, if it has a time limit. */
  timeoutAt?: Date;
  /** From when the job may be asked to give up its slot, if its queue sets `steps.give_way`. */
  giveWayAt?: Date;
  /** Assign any value of at most 1 KiB as JSON, and readers of the job see it within two seconds. */
  progress?: unknown;
  /** Assign the job's result. It is stored when the handler returns, if the queue has a history. A value that cannot be sent is dropped. */
  output?: unknown;
  /** What the job does, if its publisher said so. */
  kind?: string;
  /** The lock that the job holds, if it has one. */
  lock?: string;
  /** How many jobs may hold that lock. */
  lockLimit?: number;
  /** The job is given up when this attempt fails; 0 is never. In a definition's handler, it includes that definition's limit. */
  maxAttempts: number;
  /** How often it was snoozed. */
  snoozes: number;
  /** What the publisher declared that the job would use. Assign what this attempt has really used, from 0 to 10⁹; a fraction is rounded up. */
  cost: number;
  /** Decodes the payload as JSON. An integer beyond `Number.MAX_SAFE_INTEGER` becomes a `bigint`. */
  json<T = any>(): T;
}

/** Another name for {@link Message}. */
export type Delivery = Message;

/** The type that a value has after it was stored as JSON and read again. For example, a `Date` becomes a string, and a `bigint` becomes `Big`. */
export type Stored<T, Big = string> = 0 extends 1 & T ? any
  : T extends { toJSON(): infer Json } ? Stored<Json, Big>
  : T extends undefined | void ? null
  : T extends bigint ? Big
  : T extends string | number | boolean | null ? T
  : T extends ReadonlyMap<unknown, infer Value> ? { [key: string]: Stored<Value, Big> }
  : T extends ReadonlySet<infer Item> ? Stored<Item, Big>[]
  : T extends readonly unknown[] ? StoredList<T, Big>
  : T extends object ? { [Key in keyof T as T[Key] extends Function ? (0 extends 1 & T[Key] ? Key : never) : Key]: StoredMember<T[Key], Big> }
  : T;

/** Like {@link Stored}, for an array or a tuple. TypeScript expands a mapped array at once, which would never end for a recursive type. */
export type StoredList<T extends readonly unknown[], Big = string> = T[number][] extends T
  ? (T extends unknown[] ? Stored<T[number], Big>[] : readonly Stored<T[number], Big>[])
  : { [Index in keyof T]: Stored<T[Index], Big> };

/** Like {@link Stored}, for a member of an object. JSON omits a member that is undefined. */
export type StoredMember<T, Big = string> = T extends undefined ? undefined : Stored<T, Big>;

export interface SleepOptions {
  /** Cancels a sleep that has not paused the job yet, such as one that has lost a race. The sleep then rejects with the signal's reason. */
  signal?: AbortSignal;
}

/** The cost of a step whose function returns a `T`. Fractions are rounded up. */
export interface StepOptions<T> {
  /** A new step pays it before it runs, and the job pauses until its budgets allow that. With `used`, the default is 0. */
  cost?: number;
  /** Returns the real cost. If it fails, the step is stored with its declared cost, and the attempt fails. */
  used?: (result: T) => number | PromiseLike<number>;
}

export interface WaitForOptions<T = any> extends SleepOptions {
  /** At most ten years. It counts from the first run that waits. */
  timeout: Duration;
  /** Validates the signal's value, and gives the result. A value that it refuses rejects the job, even if the handler catches the error. */
  schema?: StandardSchema<unknown, T>;
}

/**
 * The message that {@link work} passes to a handler: a {@link Message} with the methods for steps. The queue needs `steps: true`.
 *
 * `step`, `sleep` and `waitFor` reject with a {@link Snooze} when the job must pause. The job then pauses even if the handler catches it.
 */
export interface StepMessage extends Message {
  /**
   * Calls `compute`, stores its value, and resolves with the stored value, decoded from JSON. If an earlier run of the job has stored this name,
   * it resolves with that value instead. Before a new step, the job pauses if the worker is stopping or the job should give way. A name that is
   * used twice in one run fails the attempt, and so does a nested step.
   *
   * An error is not stored. So catch an expected error inside `compute`, and return the outcome. If the handler catches it and falls back to
   * another step, the next run calls `compute` again, and both may take effect.
   *
   * @example
   * const paid = await message.step("card", async () => {
   *   try {
   *     await chargeCard();
   *     return true;
   *   } catch (error) {
   *     if (error instanceof CardDeclined) return false;
   *     throw error;
   *   }
   * });
   * if (!paid) await message.step("invoice", sendInvoice);
   */
  step<T>(name: string, compute: () => T, options?: StepOptions<Awaited<T>>): Promise<Stored<Awaited<T>>>;
  /**
   * Resolves with the value of the job's signal of this name, or with `null` once the timeout has passed without it. Until then the job pauses as
   * in `sleep`. The outcome is stored, and an earlier signal counts. Without a `schema`, `T` is not checked at run time.
   */
  waitFor<T = any>(name: string, options: WaitForOptions<T>): Promise<T | null>;
  /**
   * Stores a waking time as a step, and pauses the job until then, for at most ten years. The job holds no slot meanwhile. A stored sleep ignores
   * `duration`, and a negative one means no wait. While other branches run steps, the sleep stays pending, and resolves if its time comes.
   */
  sleep(name: string, duration: Duration, options?: SleepOptions): Promise<void>;
  /** Like `sleep`, until a `Date` or RFC 3339 text. A time in the past means no wait. */
  sleepUntil(name: string, time: Date | string, options?: SleepOptions): Promise<void>;
  /**
   * Resolves with whether the job should free its slot, because the worker is stopping or another job needs it. It does not pause the job: a
   * handler with checkpoints of its own saves its state, and throws `new Snooze(0)`.
   */
  shouldGiveWay(): Promise<boolean>;
}

export interface Context {
  /**
   * Aborts when the message was revoked: it timed out, was cancelled, or its lease ended because the process stood still. Somebody else may work on it
   * by now. Its `reason` is a {@link FairleadError} with the code `timeout`, `cancelled`, `expired` or `lease_lost`.
   */
  signal: AbortSignal;
}

/**
 * Works on one message. When it returns, the message is done. When it throws, the message is tried again after the queue's backoff; see
 * {@link Reject}, {@link RetryAfter} and {@link Snooze}.
 */
export type Handler = (message: Message, context: Context) => unknown;

/** One handler for each kind of job; `''` stands for jobs without a kind. A job of another kind fails its attempt. */
export type HandlersByKind = Readonly<Record<string, Handler>> | ReadonlyMap<string, Handler>;

/** A {@link Handler} that may use steps. */
export type StepHandler = (message: StepMessage, context: Context) => unknown;

/** Like {@link HandlersByKind}, for handlers that may use steps. */
export type StepHandlersByKind = Readonly<Record<string, StepHandler>> | ReadonlyMap<string, StepHandler>;

/** Runs around each job. `next` runs the rest, and rejects with what the handler threw; what the middleware throws counts as the handler's. */
export type Middleware = (message: Message, next: () => Promise<unknown>, context: Context) => unknown;

export interface WorkOptions {
  /** Runs around each job, the first outermost. */
  middleware?: Middleware[];
  /** How many messages are handled at once, 1 to 10000. Default: 10. A `concurrency` in the agent's configuration can limit it. */
  concurrency?: number;
  /**
   * How many further jobs the worker may hold for each handler, 0 to 100000, so that a free handler need not wait for the agent. It does so
   * only during a backlog of short jobs, and only if the agent invites it. A job's running time then includes its wait in the worker, and a
   * pause or a cancel can come too late for a waiting job. Default: 0.
   */
  prefetch?: number;
  /**
   * Milliseconds without a sign of this worker after which others get its messages. Default: the capsule's lease. It is extended while a
   * handler runs. A worker that dies gives its messages back at once.
   */
  lease?: Duration;
  /**
   * How long a handler may run past its job's time limit before it is abandoned. When such handlers fill half of the slots, the worker drains
   * and rejects with the code `abandoned`. A stopping worker waits as long for any revoked job. Default: 5 seconds.
   */
  abandonAfter?: Duration;
  /** Whether a helper thread talks to the agent, so that handlers which block the event loop keep their jobs. Default: true. */
  helper?: boolean;
  /** Stops the worker when it aborts. Without it, SIGTERM and SIGINT do. */
  signal?: AbortSignal;
  /** The agent's address. Default: `FAIRLEAD_SOCKET`, else `unix:///run/fairlead/agent.sock`, else that of `fairlead run --dev`. */
  socket?: string;
  /**
   * Is told of a job's error, with its message: what the handler threw, an invalid payload, or a timeout.
   * It runs in the handler's async context. Without a message, it is told that the agent is away or has trouble. Default: prints to stderr.
   */
  onError?: (error: unknown, message?: Message) => void;
  /** Also gives `onError` each Reject, RetryAfter and lost lease. Otherwise those are printed to stderr. */
  allFailures?: boolean;
}

/**
 * Takes messages from a capsule and runs the handler for each, until SIGTERM, SIGINT or `options.signal`. Then it takes nothing more, finishes
 * what runs, and resolves. It goes on by itself when the agent or NATS was away, and rejects only for what no waiting mends, such as an unknown
 * capsule.
 */
export function work(capsule: string, handlers: StepHandler | StepHandlersByKind | readonly JobHandler[], options?: WorkOptions): Promise<void>;
/** Works with one handler. This form comes last, so that `Parameters<typeof work>[1]` is a {@link Handler}. */
export function work(capsule: string, handler: Handler, options?: WorkOptions): Promise<void>;

export interface PublishOptions {
  /** A level's number, 0 is the highest, or its name. Default: the queue's. */
  priority?: number | string;
  /** The tenant. */
  key?: string | number | bigint;
  /** The tenant's plan, from now on. */
  plan?: string;
  /** This message's weight, above 0, at most 1000. */
  weight?: number;
  /** Finds the job. A message with the same id and key is stored once, for as long as `dedup` says. */
  id?: string | number | bigint;
  /** When the id makes this a duplicate: within the queue's `dedup_window` (the default), while a job of that id has not ended, or never. */
  dedup?: 'window' | 'unfinished' | 'none';
  /** What the job does, such as `billing.send_invoice`: at most 128 bytes. */
  kind?: string;
  /** A name that the job holds from its first start until it ends, such as `doc-17`: at most 256 bytes. */
  lock?: string | number | bigint;
  /** The job starts only while its lock has fewer holders: 1 to 10⁶. Default: 1. */
  lockLimit?: number;
  /** With an id: replace the waiting message of that id. A number is the milliseconds after which the first one is delivered at the latest. */
  replace?: boolean | Duration;
  /** Milliseconds from now before which it is not delivered. */
  delay?: Duration;
  /** Or the time. */
  at?: Date | string;
  /** Milliseconds after which it is dropped if nobody took it. */
  ttl?: Duration;
  /** What the job will use, such as tokens: a whole number from 0 to 10⁹. Default: 1. */
  cost?: number;
  /** The time limit of each attempt. */
  timeout?: Duration;
  /** Compress this one, whatever the queue says. */
  compress?: 'gzip' | boolean;
  /** Default: `application/json` for what is neither text nor bytes. */
  contentType?: string;
  /** Headers for the consumer. */
  headers?: Record<string, string>;
  /** The agent's address, as for {@link work}. */
  socket?: string;
}

export interface Published {
  queue: string;
  priority: number;
  key: string;
  /** Its number in the queue; a delayed message has none yet. */
  seq?: number;
  /** The id was known: nothing was stored. */
  duplicate: boolean;
  /** The handle by which a delayed message can be cancelled. */
  delayed?: string;
}

/**
 * Stores a message, and resolves when JetStream has confirmed it. Text and bytes are sent as they are, anything else as JSON. Rejects with a
 * {@link FairleadError}.
 */
export function publish(queue: string, data: unknown, options?: PublishOptions): Promise<Published>;

export interface BatchMessage extends Omit<PublishOptions, 'socket'> {
  data: unknown;
}

export interface BatchResult extends Pick<Published, 'seq' | 'duplicate' | 'delayed'> {
  /** Why the message was not stored, or may not have been. */
  error?: FairleadError;
}

export interface CallOptions {
  /** The agent's address, as for {@link work}. */
  socket?: string;
}

/**
 * Stores many messages, and resolves with a result for each, in order. One that the agent refuses fails alone: check each `error`. A rejection
 * means that nothing was stored.
 */
export function publishBatch(queue: string, messages: Iterable<BatchMessage>, options?: CallOptions): Promise<BatchResult[]>;

/** The values for `insert into outbox (queue, tenant, payload, options)`, in that order. The last two are JSON text. */
export interface OutboxRow {
  queue: string;
  tenant: string;
  /** Always `null`: the data is in the options, where jsonb cannot change it. */
  payload: string;
  options: string;
}

/**
 * Returns the row that becomes the job which {@link publish} would store for the same arguments. It does no I/O. A job without an `id` gets that
 * of its row.
 *
 * Throws a {@link FairleadError} if no agent would accept the job. It cannot check what depends on the agent's configuration, such as the
 * queue's existence, its levels, its plans and its size limit.
 */
export function outboxRow(queue: string, data: unknown, options?: Omit<PublishOptions, 'socket'>): OutboxRow;

export type JobState = 'delayed' | 'waiting' | 'running' | 'retrying' | 'done' | 'dead' | 'cancelled' | 'expired' | 'evicted' | 'purged' | 'replaced';

/** Why a job has paused between its steps. */
export type PauseReason = 'sleep' | 'signal' | 'budget' | 'storage' | 'give_way' | 'stopping';

/** A job's state and history. */
export interface Job {
  queue: string;
  /** A delayed job has none yet, but a handle in `delayed`. */
  seq?: number;
  delayed?: string;
  id?: string;
  kind?: string;
  lock?: string;
  lockLimit?: number;
  key: string;
  priority: number;
  state: JobState;
  /** Whether it will never run again. */
  ended: boolean;
  /** How many attempts have started. */
  attempt: number;
  attempts: { attempt: number; startedAt?: Date; endedAt?: Date; agent?: string; error?: string }[];
  enqueuedAt?: Date;
  /** When a delayed or retrying job may start. */
  nextAt?: Date;
  endedAt?: Date;
  /** Why a dead job was given up. */
  reason?: string;
  /** Why it was snoozed, until it starts again. */
  snoozeReason?: string;
  /** Why a retrying job has paused. */
  paused?: PauseReason;
  /** When its sleep ends. */
  pausedUntil?: Date;
  /** Of a waiting job: its tenant's jobs before it in its level, up to 1,000. */
  ahead?: number;
  /** An estimate of how many waiting jobs, of any tenant, start before this one. Lists omit it, and so do jobs that a pause or a lock holds back. */
  place?: number;
  /** An estimate of when it starts. It is absent with `place`, and until the queue's leader has seen 20 jobs end. */
  expectedAt?: Date;
  /** `place` and `expectedAt` are lower bounds, because `ahead` has reached 1,000. */
  atLeast?: boolean;
  /** The stored steps of an unfinished or dead job, the oldest first. `value` comes with the option `payload`. Lists omit them. */
  steps?: { name: string; at: Date; value?: any; cost?: number; signal?: boolean }[];
  /** The sum of those steps' costs, unless it is 0. */
  stepsCost?: number;
  /** The signals that the job waits for, and when each wait times out. Lists omit them. */
  waitingFor?: { name: string; until: Date }[];
  /** The rule that keeps it waiting. If that is its lock, `holder` is the seq of a job that holds it. */
  heldBack?: { because: string; also?: string; says: string; limit: number; waiting: number; lock?: string; holder?: number };
  progress?: any;
  output?: any;
  /** The output was larger than the history keeps, or its worker could not send it. */
  outputDropped?: boolean;
  /** This and the next two come with the option `payload`, for a job that has not ended or is a dead letter. */
  data?: Buffer;
  contentType?: string;
  headers?: Record<string, string>;
}

export interface LookupOptions extends CallOptions {
  /** Also fetch the payload. It needs the right to pull from the queue. */
  payload?: boolean;
}

/**
 * A sequence number, what {@link publish} resolved with, or `{ id, key }`: the newest job with that id. Every member must match, so
 * `{ seq, key }` does not find another tenant's job.
 */
export type JobRef = number | ({ seq?: number } & Pick<PublishOptions, 'id' | 'key'>);

/** The `key` with which a lookup searches all tenants. */
export const ANY_TENANT: unique symbol;

/** The tenant to search. `null` and `undefined` mean the jobs without a tenant. */
export type TenantFilter = PublishOptions['key'] | null | typeof ANY_TENANT;

/** A {@link JobRef} whose key may be {@link ANY_TENANT}. */
export type LookupRef = number | ({ seq?: number; key?: TenantFilter } & Pick<PublishOptions, 'id'>);

/**
 * Looks a job up. An id without a key means the job without one. Rejects with the code `unknown_job` if there is none, or it has ended and is
 * not in the queue's history.
 */
export function job(queue: string, ref: LookupRef, options?: LookupOptions): Promise<Job>;

/** Yields a queue's jobs, fetching pages as needed. Without the option `key`, it yields those of all tenants. */
export function jobs(queue: string, options?: LookupOptions & Pick<PublishOptions, 'id' | 'kind'> & { key?: TenantFilter; state?: JobState }): AsyncGenerator<Job>;

/** Resolves with a job once it has ended, or as it is after `timeout`: check `ended`. A restart of the agent does not end the wait. */
export function wait(queue: string, ref: LookupRef, options?: CallOptions & { timeout?: Duration; signal?: AbortSignal }): Promise<Job>;

/** The agent's answer to a signal. */
export interface Signalled {
  seq: number;
  /** The job already had a signal of this name, and that value counts. */
  duplicate: boolean;
}

/**
 * Sends a value, as JSON, to the `waitFor` of one unfinished job. `undefined` means `true`, and `null` is refused. An id without a key means the
 * job without one. The first value for a name wins, so repeat the call if its outcome is unknown.
 */
export function signal(queue: string, name: string, value: unknown, to: number | (JobRef & CallOptions)): Promise<Signalled>;

/** Cancels one job, and resolves with whether there was one. The queue needs `app_cancel`. An id without a key means the job without one. */
export function cancel(queue: string, ref: JobRef, options?: CallOptions): Promise<boolean>;

/** Removes a queue's waiting jobs, and resolves with how many. Delayed and running ones stay. The queue needs `app_cancel: true`. */
export function purge(queue: string, options?: CallOptions): Promise<number>;

/** A reason why a {@link StandardSchema} has refused a value. */
export interface SchemaIssue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

export type SchemaResult<Parsed> = { readonly value: Parsed; readonly issues?: undefined } | { readonly issues: readonly SchemaIssue[] };

/** The part of the Standard Schema interface that this client uses. The schemas of zod, Valibot and ArkType have it. */
export interface StandardSchema<Given = unknown, Parsed = Given> {
  readonly '~standard': {
    readonly version?: number;
    readonly vendor?: string;
    readonly validate: (value: unknown) => SchemaResult<Parsed> | Promise<SchemaResult<Parsed>>;
    readonly types?: { readonly input: Given; readonly output: Parsed } | undefined;
  };
}

/** The handler of a {@link JobDefinition}. {@link work} takes one, or an array of them. */
export type JobHandler = StepHandler & { readonly kind: string };

/** How a job definition retries its failed jobs, in place of the queue's `retry`. */
export interface RetryOptions {
  /** A job is rejected when it fails this attempt, or a later one. The queue's `max_attempts` still applies. Default: 0, no further limit. */
  maxAttempts?: number;
  /** The delays after the first attempt, the second, and so on. The last one repeats. Default: the queue's. */
  backoff?: Duration | readonly Duration[];
}

/** One kind of job. `In` and `Out` are the payload and the output as they are sent. `ParsedIn` and `ParsedOut` are what their receivers get. */
export interface JobDefinition<In = unknown, Out = unknown, ParsedIn = Stored<In, number | bigint>, ParsedOut = Stored<Out>> {
  readonly queue: string;
  readonly kind: string;
  /** Stores a payload as JSON. It rejects with the code `invalid_payload`, and sends nothing, if the schema refuses that JSON. */
  readonly publish: (payload: In, options?: Omit<PublishOptions, 'kind' | 'contentType'>) => Promise<Published>;
  /** Stores jobs as {@link publishBatch} does. If any payload is not valid, it rejects as `publish` does, and sends nothing. */
  readonly publishBatch: (messages: Iterable<{ data: In } & Omit<PublishOptions, 'kind' | 'contentType' | 'socket'>>, options?: CallOptions) => Promise<BatchResult[]>;
  /** Validates a payload as `publish` does, and resolves with its {@link outboxRow}. */
  readonly outboxRow: (payload: In, options?: Omit<PublishOptions, 'kind' | 'contentType' | 'socket'>) => Promise<OutboxRow>;
  /** Validates a payload as `publish` does, and sets a {@link schedule} that publishes it. */
  readonly schedule: (name: string, payload: In, options: ScheduleTimes & Omit<PublishOptions, 'kind' | 'contentType' | 'id' | 'delay' | 'at' | 'replace'>) => Promise<Schedule>;
  /** Makes a handler whose return value is the job's output. A job with an invalid payload is rejected. An invalid output fails the attempt. */
  readonly handle: (handler: (payload: ParsedIn, message: StepMessage, context: Context) => Out | PromiseLike<Out>) => JobHandler;
  /**
   * Waits for a job as {@link wait} does, and resolves with its output. The queue needs a history. It can also reject with the code
   * `wait_timeout`, `job_failed` or `invalid_output`.
   */
  readonly result: (ref: LookupRef, options?: CallOptions & { timeout?: Duration; signal?: AbortSignal }) => Promise<ParsedOut>;
  /** Calls {@link signal} for this definition's queue. */
  readonly signal: (name: string, value: unknown, to: number | (JobRef & CallOptions)) => Promise<Signalled>;
}

/**
 * Ties a queue and a kind to the types of a payload and an output. With schemas, both are also validated at run time. With type parameters
 * alone, as in `defineJob<Doc, Summary>('docs', 'summarize')`, only the compiler checks them.
 */
export function defineJob<In = unknown, Out = unknown, ParsedIn = Stored<In, number | bigint>, ParsedOut = Stored<Out>>(
  queue: string,
  kind: string,
  options?: { input?: StandardSchema<In, ParsedIn>; output?: StandardSchema<Out, ParsedOut>; retry?: RetryOptions },
): JobDefinition<In, Out, ParsedIn, ParsedOut>;

export interface PlanOptions {
  /** Default: every queue of the agent that defines the plan, or in which the tenant has an assignment. */
  queue?: string;
  /** The address of the agent's admin socket. Default: `FAIRLEAD_ADMIN_SOCKET`. */
  adminSocket?: string;
}

/**
 * Assigns a plan to a tenant, or removes the assignment if `plan` is null. It resolves with the names of the queues that it has acted on. It is
 * safe to repeat, also after a failure.
 */
export function setPlan(key: string | number | bigint, plan: string | null, options?: PlanOptions): Promise<string[]>;

/** The options of a publish that an event can have. */
export type EmitOptions = Omit<PublishOptions, 'priority' | 'plan' | 'dedup' | 'kind' | 'replace' | 'delay' | 'at' | 'ttl' | 'timeout' | 'compress'>;

/** The agent's answer: JetStream has stored the event. */
export interface Emitted {
  /** Its number in the event stream. Its jobs have other numbers. */
  seq: number;
  /** An event with this tenant, topic and id was stored within the last two minutes. */
  duplicate: boolean;
}

/** Stores an event, with data as {@link publish} takes it. Every queue that subscribes to the topic gets it as a job whose kind is the topic. */
export function emit(topic: string, data: unknown, options?: EmitOptions): Promise<Emitted>;

/** The times of a schedule: a crontab's five fields, or an interval of at least a second. */
export type ScheduleTimes = { cron: string; /** Such as `Europe/Berlin`. Default: UTC. */ timezone?: string; every?: never } | { every: Duration; cron?: never; timezone?: never };

/** With `dedup: 'unfinished'`, a tick is skipped while the previous job has not ended. */
export type ScheduleOptions = ScheduleTimes & Omit<PublishOptions, 'id' | 'delay' | 'at' | 'replace'>;

/** A schedule, and how far it has come. */
export interface Schedule {
  queue: string;
  name: string;
  key: string;
  cron?: string;
  timezone?: string;
  /** Such as `10m0s`. */
  every?: string;
  kind?: string;
  dedup?: 'unfinished';
  nextAt?: Date;
  /** The latest tick that has published a job. */
  lastAt?: Date;
  /** Why the latest tick could not be published; `""` if it could. */
  lastError: string;
  /** It is in the agent's configuration file, and can be changed only there. */
  fromConfig: boolean;
  /** The headers of its publish, by their names in lower case. */
  options: Record<string, string>;
}

/**
 * Creates or replaces the schedule with this name of the tenant `key`. Each tick publishes data, as {@link publish} takes it.
 * Calling it again with the same times moves no tick, so every process may do it at its start. The queue needs `limits.max_schedules_per_key`.
 */
export function schedule(queue: string, name: string, data: unknown, options: ScheduleOptions): Promise<Schedule>;

/** Deletes a tenant's schedule, and resolves with whether there was one. The jobs that it has published stay. */
export function unschedule(queue: string, name: string, options?: CallOptions & Pick<PublishOptions, 'key'>): Promise<boolean>;

/** Lists the schedules of a queue or of one tenant, including those of the configuration file. It fetches pages as needed. */
export function schedules(queue: string, options?: CallOptions & { key?: TenantFilter }): AsyncGenerator<Schedule, void>;

/** Sends data, as {@link publish} takes it, to whoever subscribes to a topic at this moment, at any agent. Nothing is stored. */
export function broadcast(topic: string, data: unknown, options?: CallOptions & Pick<PublishOptions, 'contentType'>): Promise<void>;

export interface Broadcast {
  data: Buffer;
  /** `""` when there is none. */
  contentType: string;
  /** How many broadcasts before this one were lost, because the subscriber read too slowly. */
  dropped: number;
}

/** Iterate it once. The loop ends after `close`. It subscribes again after a restart of the agent, and misses what was sent meanwhile. */
export interface Subscription extends AsyncIterable<Broadcast> {
  close(): void;
}

/** Resolves once NATS has the subscription. */
export function subscribe(topic: string, options?: CallOptions): Promise<Subscription>;

/** The agent refused, or did not answer. */
export class FairleadError extends Error {
  constructor(code: string, message: string, details?: { status?: number; reason?: string; cause?: unknown });
  /**
   * One of the protocol's codes, such as `queue_full`. `no_agent`: nobody answers on the socket, nothing was sent. `outcome_unknown`: a message
   * may have been stored; publishing it again is safe with an id.
   */
  code: string;
  /** Of the agent's answer. A call that the client itself refuses can have one too, such as 400 for `invalid_payload`. */
  status?: number;
  /** Which limit, with `queue_full`. */
  reason?: string;
}

/** Thrown by a handler: no attempt will ever succeed. The message goes to the dead letters now. */
export class Reject extends Error {
  constructor(reason?: string, options?: { cause?: unknown });
}

/** Thrown by a handler: try again after this long. It uses an attempt; to wait out a rate limit, throw {@link Snooze}. */
export class RetryAfter extends Error {
  constructor(delay: Duration, reason?: string, options?: { cause?: unknown });
  delay: number;
}

export interface SnoozeOptions {
  /** With `'key'`, no job of the tenant starts in this queue until the delay is over: the answer to a provider's 429. With `'queue'`, all tenants wait. Default: `'job'`. */
  scope?: 'job' | 'key' | 'queue';
  cause?: unknown;
}

/** Thrown by a handler: run the job again after this long, without using an attempt. */
export class Snooze extends Error {
  constructor(delay: Duration, options?: SnoozeOptions);
  constructor(delay: Duration, reason?: string, options?: SnoozeOptions);
  /** Milliseconds. */
  delay: number;
  scope: 'job' | 'key' | 'queue';
}
