// The dialog, and the actions that outlast it. Each use of the dialog is a Panel with its own elements, so an answer never lands in another.
/** @import { Choice, Content, Field } from './types.js' */
import { expire } from './data.js';
import { byId, h, redraw } from './dom.js';
import { button } from './parts.js';
import { focusedPlace, returnTo } from './place.js';
import { text, visible } from './words.js';

const dialog = /** @type {HTMLDialogElement} */ (byId('act'));

/** The panel that the dialog shows, or has shown last. @type {Panel | undefined} */
let latest;
/** The panels whose action is running, or has ended out of sight. @type {Set<Panel>} */
const unseen = new Set();

/** Where the focus was when the dialog opened. @type {ReturnType<typeof focusedPlace>} */
let opener;

/** @type {(error: unknown) => string} */
export const messageOf = (error) => (error instanceof Error ? error.message : String(error));

/** @type {(field: Field) => HTMLInputElement} */
const inputOf = ({ id, value = '' }) => /** @type {HTMLInputElement} */ (
  h('input', { id, type: 'text', value, autocomplete: 'off', spellcheck: 'false', 'aria-describedby': 'act-status' }));

let panels = 0;

export class Panel {
  id = String(++panels);
  title = '';
  working = false;
  status = h('p', { id: 'act-status', role: 'status', tabindex: '-1' });
  #node = h('div');
  #choices = h('div.choices');
  /** @type {HTMLInputElement | undefined} */
  #input;

  /** @param {Content} content */
  constructor(content) {
    this.fill(content);
  }

  get shown() {
    return latest === this && dialog.open;
  }

  /** Replaces the content, as for the next step of an action. @param {Content} content */
  fill({ title, facts = {}, payload, field, says = '', choices = [] }) {
    const input = field && inputOf(field);
    const buttons = choices.map(([label, act, isStep]) => button(label, () => (isStep ? act('', this) : this.run(act)), ''));
    const form = h('form', {}, field && h('label', {}, field.label, input));
    form.onsubmit = (event) => {
      event.preventDefault();
      if (buttons[0].isConnected) buttons[0].click();
    };
    this.title = title;
    this.#input = input;
    this.#choices.replaceChildren(...buttons);
    this.#node.replaceChildren(
      h('h2', { id: 'act-title' }, title),
      h('dl', {}, ...Object.entries(facts).flatMap(([term, value]) => [h('dt', {}, visible(term)), h('dd', {}, visible(String(value)))])),
      payload ? h('pre', { tabindex: '0', 'aria-label': 'Payload' }, payload) : '',
      form, this.status, this.#choices);
    this.say(says);
    this.#focus();
  }

  /** Adds a choice that follows from the action that is running. @param {string} label @param {Choice[1]} act */
  offer(label, act) {
    this.#choices.append(button(label, () => this.run(act), ''));
  }

  show() {
    latest = this;
    if (!this.working) unseen.delete(this);
    byId('panel').replaceChildren(this.#node);
    if (!dialog.open) {
      opener = focusedPlace();
      dialog.showModal();
    }
    this.#focus();
    redraw();
    return this;
  }

  close() {
    if (this.shown) dialog.close();
  }

  /** @param {string} words */
  say(words, tone = '') {
    text(this.status, words);
    this.status.className = tone;
    if (unseen.has(this)) redraw();
  }

  /** Fills the panel with what a read returns. @param {() => Promise<Content>} read */
  async load(read, meanwhile = 'Looking…') {
    this.fill({ title: this.title, says: meanwhile });
    await read().then((content) => this.fill(content), (error) => this.say(messageOf(error), 'bad'));
  }

  /**
   * Runs an action. Its buttons are gone meanwhile, so nothing is done twice. They come back if it fails or returns no sentence,
   * unless it has offered another way.
   * @param {Choice[1]} act
   */
  async run(act) {
    const buttons = [...this.#choices.children];
    this.#choices.replaceChildren();
    this.#setWorking(true);
    let said;
    let tone = '';
    try {
      said = await act(this.#input?.value.trim() ?? '', this) ?? '';
    } catch (error) {
      [said, tone] = [messageOf(error), 'bad'];
    }
    if (said && !tone) this.#input?.form?.remove();
    else if (!this.#choices.children.length) this.#choices.replaceChildren(...buttons);
    if (this.shown || !said) unseen.delete(this);
    expire();
    this.#setWorking(false);
    this.say(said, tone);
    if (this.shown) (this.#input?.isConnected ? this.#input : this.status).focus();
    redraw();
  }

  /** @param {boolean} working */
  #setWorking(working) {
    this.working = working;
    this.#input?.toggleAttribute('readonly', working);
    if (!working) return;
    unseen.add(this);
    this.say('Working…');
  }

  /** A new step never puts the focus on an action, which a second Enter would confirm unread. */
  #focus() {
    if (!this.shown) return;
    (this.#input ?? byId('close')).focus();
    this.#input?.select();
  }
}

/** Shows new content in the dialog. @type {(content: Content) => Panel} */
export const open = (content) => new Panel(content).show();

/** A choice that changes nothing, and leads to other content. @type {(label: string, next: (panel: Panel) => unknown) => Choice} */
export const step = (label, next) => [label, (_, panel) => void next(panel), true];

/** @type {(panel: Panel) => HTMLElement} */
function unseenNotice(panel) {
  return h(`p.verdict.with-action.${panel.working ? 'busy' : panel.status.className || 'good'}`, { 'data-row': panel.id },
    h('span', {}, h('b', {}, panel.title), h('br'), panel.status.textContent ?? ''),
    button('Show', () => panel.show(), ''),
    !panel.working && button('Dismiss', () => unseen.delete(panel) && redraw(), ''));
}

/** Returns a notice for each action whose state the dialog does not show. @type {() => HTMLElement[]} */
export const unseenNotices = () => [...unseen].filter((panel) => !panel.shown).map(unseenNotice);

/** Reports whether the dialog is in use. @type {() => boolean} */
export const isOpen = () => dialog.open;

dialog.addEventListener('close', () => {
  redraw();
  // The browser returns the focus only to a control that is still there.
  if (!dialog.open && (document.activeElement === document.body || dialog.contains(document.activeElement))) returnTo(opener);
});

addEventListener('signout', () => {
  unseen.clear();
  latest = undefined;
  dialog.close();
  byId('panel').replaceChildren();
  redraw();
});
