// Schedules, publishes and fails a typed job. See definitions_test.go.
import { defineJob, work } from '../../node/index.js';

const job = defineJob(process.argv[2], 'export', { retry: { maxAttempts: 3, backoff: '1ms' } });
await job.schedule('leap', 'ü', { key: 'acme', cron: '0 0 29 2 *' });
await job.publishBatch(['a', 'b'].map((id) => ({ data: 'ü', key: 'a&b', id })));
await work(job.queue, job.handle((text) => { throw new Error(`cannot export ${text}`); }));
