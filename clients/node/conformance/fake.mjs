// Runs a FakeAgent for clients/conformance until it is killed. The argument is the limit of attempts.
import { FakeAgent } from '../testing.js';

const agent = await new FakeAgent({ levels: ['high', 'low'], maxAttempts: Number(process.argv[2]) }).start();
console.log(agent.path);
