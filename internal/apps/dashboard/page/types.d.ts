// The parts of the agent's answers that the page reads. docs/openapi.yaml describes the fields.
import type { Panel } from './dialog.js';

export interface Work {
  time_share: number; cost_share: number; measured: boolean; failure_rate: number; run_seconds: number;
  done_per_second?: number; snoozed_per_second?: number; cost_per_second?: number;
}
export interface HeldBack { key?: string; kind?: string; waiting: number; because: string; says: string; lock?: string; holder?: number }

interface Figures { waiting: number; delivered_per_second: number; oldest_age_seconds: number; work?: Work }
interface Shares extends Figures { share: number; fair_share: number; waited_seconds: number; longest_wait_seconds: number }

export interface Tenant extends Shares {
  key: string; noisy: boolean; paused?: boolean; plan?: string; weight: number; in_flight: number; retrying?: number; paused_jobs?: number; cost_left?: number;
  delayed_retries?: number;
}
export interface Budget { name: string; limit: number; per: string; most: number; left: number; full_at?: string }
export interface Amount { count: number; bytes: number }
export interface Holding { store: string; held: Amount; used: Amount; limit: Amount; at_share?: boolean }
export interface Pause { at?: string; by?: string; reason?: string }
export interface Profile {
  pause?: Pause;
  key: string; plan?: string; plan_from?: string; plans?: string[]; weight: number; weight_from: string; paused?: boolean;
  waiting: number; in_flight: number; in_flight_limit?: number; delayed: number; dead: number; budgets: Budget[]; held_back: HeldBack[];
  storage?: Holding[];
}
export interface Schedule {
  queue: string; key: string; name: string; from: string; cron?: string; timezone?: string; every?: string; next_at?: string; last_at?: string;
  last_error?: string; skipped_at?: string; blocked_by?: string; paused?: Pause; missing?: boolean;
}
export interface SchedulePage { schedules: Schedule[]; more?: boolean }
export interface WorkerJob { queue: string; seq: number; key: string; id?: string; kind?: string; running_seconds: number; revoked?: string }
export interface Worker {
  host?: string; pid?: number; no_session?: boolean; connected_seconds: number; slots: number; running: number; acks: number; failures: number; jobs: WorkerJob[];
}
export interface Tenants extends Shares { tenants: number; deliveries: number }
export interface Level extends Figures { priority: number; name?: string; in_flight: number; delayed: number; retrying?: number; paused_jobs?: number; delayed_retries?: number; usage?: { failed: number } }
export interface DeadLetter {
  queue: string; seq: number; id?: string; kind?: string; key: string; lock?: string; priority: number; size: number;
  reason: string; attempts: number; last_error: string; steps_note?: string; enqueued_at: string; died_at: string;
}
export interface Payload { data?: string; data_base64?: string; content_type?: string; headers?: Record<string, string> }
export interface DeadPage { dead: DeadLetter[]; next?: string }
export interface DeadGroup { id: string; kind: string; error: string; pattern?: string; count: number; tenants: number; keys: string[]; first_at: string; last_at: string }
export interface DeadSummary { groups: DeadGroup[]; groups_total: number; matched: number }

export interface Kind { kind: string; paused?: boolean; running: number; started: number; ended: number; failure_rate: number; mean_seconds: number; share: number }
export interface Culprit { kind: string; says: string }
export interface Queue extends Figures {
  kinds?: Kind[]; kinds_total?: number; culprit?: Culprit;
  pause?: Pause; paused_kinds?: (Pause & { kind: string })[];
  name: string; leader?: string; paused?: boolean; share_by?: string; slot_remedies?: string; as_of: string; window_seconds: number;
  in_flight: number; delayed: number; dead: number; levels: Level[]; latest: DeadLetter[] | null;
  tenants: Tenant[]; tenants_active: number; unlisted_time_shares?: Record<string, number>; rest: Tenants; quiet: Tenants; noisy: Tenants;
  held_back: HeldBack[]; warnings?: string[]; problems?: { message: string }[];
}

export interface CapsuleQueue { name: string; why?: string; lease?: string; lease_holder?: string; fence?: number; lease_age_seconds?: number }
export interface Capsule { name: string; queues: CapsuleQueue[]; concurrency: number; slots?: number; credit: number; in_flight: number; delivered: number; failing?: boolean }
export interface Peer { agent: string; capsule: string; queues: string[]; consumer_priority: number; demand: boolean; age_seconds: number; failing?: boolean }
export interface Subscription { queue: string; topics: string[]; lag: number; lag_seconds: number; aged_out: number }
export interface Status {
  agent: string; version: string; state: string; started_at: string; uptime_seconds: number;
  broker: { connected: boolean; embedded: boolean; url?: string; server?: string; reconnects: number; last_error?: string };
  capsules: Capsule[]; peers: Peer[]; warnings?: string[]; subscriptions?: Subscription[];
}
export interface Overview {
  at: string; status: Status; queues: Queue[]; problem?: string;
  causes: Record<string, { other_culprits?: Culprit[]; paused_keys?: (Pause & { key: string })[]; paused_keys_total: number }>;
  /** The page adds this. */
  headline: Cause[];
}
/** A cause of trouble, which has acted `since` a time in milliseconds. One without a name stands for some `unlisted` tenants. */
export interface Cause {
  type: 'capsule' | 'queue' | 'kind' | 'tenant'; queues: string[]; name?: string; unlisted?: number; says?: string; pause?: Pause; since: number; shown: boolean;
}
export interface Moment { at: string; waiting: number; in_flight: number; delivered_per_second: number; failed_per_second?: number }

export interface Attempt { attempt: number; started_at?: string; ended_at?: string; agent?: string; error?: string }
export interface Job extends Payload {
  queue: string; seq?: number; delayed?: string; id?: string; kind?: string; key: string; priority: number; state: string; reason?: string;
  attempt: number; attempts: Attempt[]; enqueued_at?: string; next_at?: string; ended_at?: string;
  lock?: string; lock_limit?: number; retry?: boolean; retry_of?: number; retry_error?: string;
  ahead?: number; held_back?: HeldBack; progress?: unknown; output?: unknown; output_dropped?: boolean; snooze_reason?: string;
  paused?: string; paused_until?: string; payload_note?: string;
  place?: number; expected_at?: string; at_least?: boolean; steps?: { name: string; at: string; cost?: number; signal?: boolean }[];
  step_log?: { steps: { name: string; at: string; signal?: boolean; timed_out?: boolean }[]; earlier?: number };
  match?: { before: string; text: string; after: string };
  waiting_for?: { name: string; until: string }[];
}
export interface JobPage { jobs: Job[]; next?: string; note?: string; withheld?: boolean; letter_gone?: boolean; unsearched?: number }
export interface KeptPayload { missing?: string; celery?: boolean }

/** Content of an element. Strings become text; false and undefined are left out. */
export type Child = Node | string | false | undefined;
/** A view with `floating` shows those elements, and the agent's notices, over the bottom of the window instead of above its body. */
export interface View { title: string; body: Child[]; floating?: Child[] }

/** The one text field of a dialog. Enter in it takes the first choice. */
export interface Field { id: string; label: string; value?: string }
/** A button's label, and its action. That gets the field's text, and returns what to say, or nothing if it was not done. `step` sets the third part. */
export type Choice = [string, (typed: string, panel: Panel) => Promise<string | void> | void, boolean?];
export interface Content { title: string; facts?: Record<string, string | number>; payload?: string; field?: Field; says?: string; choices?: Choice[] }
