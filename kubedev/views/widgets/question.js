// The card that asks the reader for a prediction in notebooks of earlier releases (compat/old_views/question.py). Each
// row is a radio group. The card's state goes from "choose" to "locked" (the answer is final) to "seen" (the result is
// shown).
//
// Python sends the card's data. Its `words` field has the text of the labels and buttons. Its `seen` field is set once
// the result is shown, and has a result for each row. There, `said` is the reader's choice and `is` lists the correct
// choices.

const ICONS = {
  right: '<circle cx="9" cy="9" r="9"/><path d="M5 9.5l3 3 5.5-6.5" class="line"/>',
  wrong: '<path d="M9 1l8 8-8 8-8-8z" class="open"/><path d="M6.5 6.5l5 5m0-5l-5 5" class="line"/>',
  none: '<circle cx="9" cy="9" r="7.5" class="open"/>',
  lock: '<rect x="3" y="8" width="12" height="9" rx="2"/><path d="M5.5 8V6a3.5 3.5 0 0 1 7 0v2" class="open"/>',
};

const icon = (name) => `<svg viewBox="0 0 18 18" class="kd-mark ${name}" aria-hidden="true">${ICONS[name]}</svg>`;

function element(name, className, parent, text) {
  const created = document.createElement(name);
  if (className) created.className = className;
  if (text !== undefined) created.textContent = text;
  parent?.append(created);
  return created;
}

const MAX_ROWS_IN_ONE_COLUMN = 3; // a card with more rows than this puts its short rows in two columns
const COLUMN_WIDTH = 320; // pixels

const CARD_WIDTH = 688; // the full width of a two-column card, in pixels

/**
 * Return each row's CSS class in a two-column card. A short row takes one column. A long row takes the full width,
 * next to its label if there is room. If a card has both kinds, a short row also takes the full width when the column
 * to its right would be empty.
 */
function rowClasses(rows, labelWidth) {
  const widths = rows.map(([, , choices]) => choices.reduce((sum, text) => sum + Math.max(72, 50 + 9 * text.length) + 8, -8));
  const isShort = rows.map(([, label], rowIndex) => Math.max(8 * label.length + 120, widths[rowIndex]) <= COLUMN_WIDTH);
  const mixed = isShort.includes(false);
  let left = false; // whether the previous row is in the left column, so that the right one is free
  return rows.map((_, rowIndex) => {
    left = isShort[rowIndex] && !left;
    if (isShort[rowIndex] && !(mixed && left && !isShort[rowIndex + 1])) return "";
    return labelWidth + widths[rowIndex] <= CARD_WIDTH ? "wide beside" : "wide";
  });
}

const fillTemplate = (text, values) => text.replace(/{(\w+)}/g, (_, name) => values[name]);

/** Find the question's explanation, which is a <details> element in one of the next few cells. */
function findExplanation(el) {
  let cell = el.closest(".jp-Cell");
  for (let next = 0; cell && next < 4; next++) {
    cell = cell.nextElementSibling;
    const details = cell?.querySelector(".jp-MarkdownOutput details:not(:has(aside))");
    if (details && /\?/.test(details.querySelector("summary")?.textContent)) return details;
  }
}

class Card {
  constructor(model, el) {
    this.model = model;
    this.el = el;
    el.className = "kd kubedev kd-question";
    el.tabIndex = -1; // buttons disappear when the state changes, so the card keeps the focus
    el.addEventListener("keydown", (event) => this.onKeyDown(event));
    this.show();
  }

  /** Show a choice immediately, and send it to the kernel to be saved. */
  choose(name, index) {
    const card = this.model.get("card");
    if (card.locked || card.seen) return;
    this.model.set("card", { ...card, answers: { ...card.answers, [name]: index } });
    this.model.send({ choose: { [name]: index } });
  }

  onKeyDown(event) {
    const choice = event.target.closest(".kd-choice");
    if (!choice) return;
    const offset = { ArrowRight: 1, ArrowDown: 1, ArrowLeft: -1, ArrowUp: -1 }[event.key];
    const row = [...choice.parentNode.children];
    if (offset) {
      const to = row[(row.indexOf(choice) + offset + row.length) % row.length];
      this.focus = [to.dataset.name, to.dataset.index];
      to.click();
    } else if (event.key === "Enter") {
      this.focus = [choice.dataset.name, choice.dataset.index];
      if (choice.ariaChecked !== "true") choice.click();
      this.el.querySelector(".kd-lock:not(:disabled)")?.click();
    } else return;
    event.preventDefault();
    event.stopPropagation();
  }

  show() {
    const card = this.model.get("card");
    const json = JSON.stringify(card);
    if (json === this.shown) return; // nothing changed, and redrawing could interrupt a click
    this.shown = json;
    const { question, rows, answers, locked, seen, words, sentence } = card;
    const { el } = this;
    const state = seen ? "seen" : locked ? "locked" : "choose";
    const previousState = el.dataset.state;
    el.dataset.state = state;
    const hadFocus = el.contains(document.activeElement);
    el.replaceChildren();
    const head = element("div", "kd-head", el);
    element("span", "kd-step", head, { choose: 1, locked: 2, seen: 3 }[state]);
    element("b", "", head, words[state]);
    if (seen) this.drawScore(head, seen, words);
    element("p", "kd-asked", el, question);
    el.classList.toggle("many", rows.length > MAX_ROWS_IN_ONE_COLUMN || rows.some(([, , choices]) => choices.length > 5));
    const all = element("div", "kd-rows", el);
    const labelWidth = Math.max(160, ...rows.map(([, label]) => 8 * label.length + 12));
    all.style.setProperty("--names", `${labelWidth}px`);
    const layoutClass = rowClasses(rows, labelWidth);
    rows.forEach(([name, label, choices], index) => {
      this.drawRow(all, layoutClass[index], name, label, choices, answers[name], seen?.[index]);
    });
    if (seen) {
      element("p", `kd-gap ${seen.every((row) => row.right) ? "right" : "wrong"}`, el, sentence);
      const why = findExplanation(el);
      const line = element("div", "kd-then", el);
      const open = element("button", "", line, words.why);
      open.onclick = () => (open.hidden = !this.explain());
      open.hidden = el.isConnected && !why; // a new card isn't on the page yet, so assume there is an explanation
      if (why && previousState && previousState !== state && seen.some((row) => !row.right)) why.open = true;
      element("button", "", line, words.again).onclick = () => this.model.send({ lock: false });
    } else this.drawFooter(rows, answers, locked, words);
    if (this.focus) el.querySelector(`[data-name="${CSS.escape(this.focus[0])}"][data-index="${this.focus[1]}"]`)?.focus();
    else if (hadFocus) el.focus({ preventScroll: true });
    this.focus = undefined;
  }

  explain() {
    const why = findExplanation(this.el);
    if (!why) return false; // a question that the reader wrote has no explanation
    why.open = true;
    why.scrollIntoView({ block: "nearest" });
    return true;
  }

  /** Show a result icon for each row, and the number of correct answers. */
  drawScore(head, seen, words) {
    const score = element("span", "kd-score", head);
    score.innerHTML = seen.map((row) => icon(row.right ? "right" : row.said === null ? "none" : "wrong")).join("");
    const right = seen.filter((row) => row.right).length;
    element("b", "", score, fillTemplate(words.score, { right, all: seen.length }));
  }

  drawRow(all, layoutClass, name, label, choices, answer, seen) {
    const { locked, words } = this.model.get("card");
    const created = element("div", layoutClass, all);
    const line = element("div", "kd-name", created);
    element("code", "", line, label);
    if (seen && seen.said !== null) {
      const verdict = element("b", seen.right ? "right" : "wrong", line);
      verdict.innerHTML = icon(seen.right ? "right" : "wrong");
      verdict.append(seen.right ? words.right : words.wrong);
    }
    const group = element("div", "kd-choices", created);
    group.setAttribute("role", "radiogroup");
    group.setAttribute("aria-label", label);
    choices.forEach((text, index) => {
      const chosen = answer === index;
      const isCorrect = seen?.is.includes(index);
      const choice = element("button", "kd-choice", group);
      choice.setAttribute("role", "radio");
      choice.ariaChecked = chosen;
      Object.assign(choice.dataset, { name, index });
      choice.tabIndex = chosen || (answer == null && index === 0) ? 0 : -1;
      choice.disabled = locked || Boolean(seen);
      choice.onclick = () => ((this.focus ??= [name, index]), this.choose(name, index));
      if (!seen) element("span", "kd-radio", choice).innerHTML = locked && chosen ? icon("lock") : "";
      element("span", "kd-text", choice, text);
      const note = isCorrect && chosen ? words["said-it"] : isCorrect ? words.is : seen && chosen ? words.said : "";
      if (note) element("small", "", choice, note);
      choice.classList.toggle("is", Boolean(isCorrect));
      choice.classList.toggle("missed", Boolean(seen) && chosen && !isCorrect);
    });
    if (seen?.other) element("p", "kd-other", created, `${words.is}: ${seen.other}`);
  }

  drawFooter(rows, answers, locked, words) {
    const missing = rows.filter(([name]) => answers[name] == null).map(([, label]) => label);
    const lock = element("button", `kd-lock ${locked ? "" : "primary"}`, this.el);
    lock.innerHTML = locked ? icon("lock") : "";
    lock.append(locked ? words["lock.done"] : words.lock);
    lock.disabled = locked || missing.length > 0;
    lock.onclick = () => this.model.send({ lock: true });
    const nextStep = element("div", "kd-then", this.el);
    const open = fillTemplate(words.open, { count: missing.length, names: missing.join(", ") });
    element("b", "", nextStep, locked ? words.next : missing.length ? open : words.ready);
    if (locked) element("button", "", nextStep, words.unlock).onclick = () => this.model.send({ lock: false });
    else element("p", "", nextStep, words.keys);
  }
}

export default {
  render({ model, el }) {
    const card = new Card(model, element("div", "", el));
    const show = () => card.show();
    model.on("change:card", show);
    return () => model.off("change:card", show);
  },
};
