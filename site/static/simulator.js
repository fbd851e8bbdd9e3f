// Shows whose job is next, in order of arrival and with Fairlead. An agent's own code decides, compiled to WebAssembly.
const tenants = [
  { name: 'acme', jobs: 36, level: 1, weight: 1, limit: 7 },
  { name: 'globex', jobs: 6, level: 1, weight: 1, limit: 7 },
  { name: 'initech', jobs: 2, level: 2, weight: 1, limit: 7 },
];
const queue = { workers: 4, seconds: 8 };

const levels = ['low', 'medium', 'high'];
const unlimited = 7;
const fields = {
  jobs: { label: 'Jobs', min: 0, max: 60 },
  level: { label: 'Priority', min: 0, max: 2, says: (n) => levels[n] },
  weight: { label: 'Weight', min: 1, max: 5 },
  limit: { label: 'At once', min: 1, max: unlimited, says: (n) => (n === unlimited ? 'any' : `${n} at most`) },
  seconds: { label: 'acme’s jobs take', min: 1, max: 10, says: (n) => `${n} s, globex’s 1 s` },
  workers: { label: 'Workers', min: 1, max: 6 },
};

const simulator = document.querySelector('#simulator');
const settings = simulator.querySelector('.settings');

// element makes an element with properties and children.
function element(name, properties, ...children) {
  const e = Object.assign(document.createElement(name), properties);
  e.append(...children);
  return e;
}

// slider lets the reader drag one field of an object.
function slider(object, name) {
  const { label, min, max, says = String } = fields[name];
  const value = element('output');
  const input = element('input', { type: 'range', min, max, value: object[name] });
  const show = () => {
    value.textContent = says(object[name]);
    input.setAttribute('aria-valuetext', value.textContent);
  };
  input.addEventListener('input', () => {
    object[name] = Number(input.value);
    show();
    draw();
  });
  show();
  return element('label', {}, element('span', {}, `${label} `, value), input);
}

const square = (i) => element('i', { className: i < 0 ? 'idle' : `t${i}`, textContent: i < 0 ? '' : tenants[i].name[0] });

// show draws the rounds, and returns the place at which each tenant's first job comes.
function show(id, rounds) {
  const jobs = rounds.flat().filter((i) => i >= 0);
  const lane = simulator.querySelector(id);
  lane.replaceChildren(...rounds.map((round) => element('span', {}, ...round.map(square))));
  lane.setAttribute('aria-label', `The next jobs are of ${jobs.slice(0, 12).map((i) => tenants[i].name).join(', ') || 'nobody'}`);
  return tenants.map((_, i) => jobs.indexOf(i) + 1);
}

const ordinal = (n) => n + ({ one: 'st', two: 'nd', few: 'rd' }[new Intl.PluralRules('en', { type: 'ordinal' }).select(n)] ?? 'th');

function draw() {
  const numbers = tenants.map((t) => [t.jobs, 2 - t.level, t.weight, t.limit === unlimited ? 0 : t.limit]);
  const before = show('#arrival', globalThis.arrival(queue.workers, numbers));
  const after = show('#fairlead', globalThis.fairlead(queue.workers, numbers));
  const gains = before.map((n, i) => n - after[i]);
  const most = gains.indexOf(Math.max(...gains));
  simulator.querySelector('.verdict').textContent = gains[most] > 0
    ? `${tenants[most].name}’s first job comes ${ordinal(after[most])}, not ${ordinal(before[most])}.`
    : 'Nobody is held up here. Give acme more jobs.';
  const [byTurns, byTime] = globalThis.slowJobs(queue.workers, queue.seconds);
  show('#by-turns', byTurns);
  show('#by-time', byTime);
  const [turns, time] = [byTurns.flat(), byTime.flat()].map((all) => Math.round((100 * all.filter((i) => i === 0).length) / all.length));
  simulator.querySelector('.slow .verdict').textContent = `acme holds ${turns} % of the worker time by turns, and ${time} % by time.`;
}

const program = new Go();
const answer = await fetch(new URL('simulator.wasm', import.meta.url));
program.run((await WebAssembly.instantiate(await answer.arrayBuffer(), program.importObject)).instance);
settings.append(
  ...tenants.map((t, i) => element('fieldset', {}, element('legend', {}, square(i), ` ${t.name}`), ...['jobs', 'level', 'weight', 'limit'].map((name) => slider(t, name)))),
  element('fieldset', {}, element('legend', {}, 'All together'), slider(queue, 'workers')),
);
simulator.querySelector('.slow .settings').append(slider(queue, 'seconds'));
draw();
