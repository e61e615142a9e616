// Makes changes, and keeps an open page up to date. Without the scripts, the page can still be read.
"use strict";

const find = (css, within = document) => within.querySelector(css);
const all = (css, within = document) => [...within.querySelectorAll(css)];
const meta = (name, page) => find(`meta[name=${name}]`, page)?.content ?? "";
const make = (tag, properties) => Object.assign(document.createElement(tag), properties);

const WORDS = JSON.parse(meta("words"));
const fill = (text, values) => text.replace(/\{(\w+)\}/g, (_, name) => values[name]);
const word = (key, values) => fill(WORDS[key.split(".")[1]], values);
const photos = (count) => word(count === 1 ? "script.photo" : "script.photos", { count: count.toLocaleString() });

/** How long a result is shown, milliseconds. */
const SHOWN_MS = 8000;
let fading;

/** Shows a result in one line. One that `stays` is there until the next, or until it is clicked. */
function say(text, stays = false) {
  find("#said").textContent = text;
  all("#toast details").forEach((details) => { details.hidden = true; });
  clearTimeout(fading);
  if (text && !stays) fading = setTimeout(() => say(""), SHOWN_MS);
}

/** Fetches something, again if no answer begins in time: only that makes a browser close a dead connection. */
async function load(address, timeoutMs, headers) {
  for (; ; timeoutMs *= 1.5) {
    const attempt = new AbortController();
    const timer = setTimeout(() => attempt.abort(), timeoutMs);
    try {
      return await fetch(address, { headers, signal: attempt.signal });
    } catch (error) {
      if (!attempt.signal.aborted) throw error;
    } finally {
      clearTimeout(timer);
    }
  }
}

/** Fails unless the peer answers that has drawn this page. Once it has ended, any program can get its port. */
async function ensurePeer() {
  const answer = await load("peer", 500).catch(() => undefined);
  if (!answer?.ok || (await answer.text()) !== meta("peer")) throw new Error(word("script.lost"));
}

/** Sends a change. Fails with the peer's words, and the status of its answer. */
async function change(to, content) {
  // `veil open` has just made sure for the entrance.
  if (meta("peer")) await ensurePeer();
  const isFile = content instanceof Blob;
  const answer = await fetch(to, {
    method: "POST",
    headers: { "Content-Type": isFile ? "application/octet-stream" : "application/json", "X-Veil-Change": meta("change") },
    body: isFile ? content : JSON.stringify(content),
  }).catch(() => { throw new Error(word("script.lost")); });
  if (!answer.ok) throw Object.assign(new Error(await answer.text()), { status: answer.status });
  return answer.status === 204 ? {} : answer.json();
}

/** Hands over the ticket, which nobody else shall find in the address. */
async function enter() {
  const ticket = location.hash.slice(1);
  history.replaceState(null, "", location.pathname);
  try {
    await change("session", { ticket, utc_offset_minutes: -new Date().getTimezoneOffset() });
    location.replace("mine");
  } catch (error) {
    say(error.message, true);
  }
}

/** Asks the user, and returns whether they have pressed the button that says `action`. */
function sure(question, action) {
  const dialog = find("#sure");
  find("p", dialog).textContent = question;
  find("[value=yes]", dialog).textContent = action;
  dialog.returnValue = "";
  dialog.showModal();
  return new Promise((answer) => {
    // The event may still be that of the question before.
    dialog.onclose = () => { if (!dialog.open) answer(dialog.returnValue === "yes"); };
  });
}

/** Whether a new version of the page would take something away from the user. */
const isBusy = () =>
  find("main form.busy") ||
  all("main input:not([type=checkbox], [type=hidden])").some(
    (field) => field === document.activeElement || field.value !== field.defaultValue,
  );

/** What an element and the one that takes its place have in common. Many forms have the same buttons. */
function markOf(element) {
  if (element.closest(".gallery")) return element.tagName + imageOf(element.closest("li"));
  const about = [...(element.form?.elements ?? [])].map(({ type, name, value }) => (type === "hidden" ? value : name));
  return JSON.stringify([element.getAttribute("href") ?? element.ariaLabel ?? element.textContent, ...about]);
}

/** The elements of the page as the peer has drawn them, before the script or the user has changed them. */
const drawn = new WeakMap();

/** An element stays the same when its preview arrives. Replacing it would lose a click on it. */
const htmlOf = (element) => element.outerHTML.replace(/(<img src="thumbnail\/\w+)\?pending"/g, '$1"');

/** Loads the previews that a new version of the element has, and returns the element. */
function withPreviews(element, version) {
  const pending = element.querySelectorAll('img[src$="?pending"]');
  if (!pending.length) return element;
  const ready = new Set([...version.querySelectorAll("img")].map((image) => image.getAttribute("src")));
  for (const image of pending) {
    const address = image.getAttribute("src").replace("?pending", "");
    if (ready.has(address)) image.setAttribute("src", address);
  }
  return element;
}

function remember(element) {
  if ("parts" in element.dataset) [...element.children].forEach(remember);
  drawn.set(element, htmlOf(element));
  return element;
}

/** Gives an element the children of its new version. It keeps those that are the same, also within `data-parts`. */
function update(element, version) {
  const [same, parts] = [new Map(), new Map()];
  for (const child of element.children) {
    same.set(drawn.get(child), child);
    if ("parts" in child.dataset) parts.set(child.dataset.parts, child);
  }
  const children = [...version.children].map((child) => {
    const [html, part] = [htmlOf(child), parts.get(child.dataset.parts)];
    const kept = same.get(html);
    if (same.delete(html)) return withPreviews(kept, child);
    if (!part) return remember(child);
    if (child.dataset.version && child.dataset.version === part.dataset.version) return part;
    Object.assign(part.dataset, child.dataset);
    part.className = child.className;
    update(part, child);
    drawn.set(part, html);
    return part;
  });
  const staying = new Set(children);
  for (const child of [...element.children]) if (!staying.has(child)) child.remove();
  // An element that is moved loses the focus.
  let next = element.firstElementChild;
  for (const child of children) {
    if (child === next) next = next.nextElementSibling;
    else element.insertBefore(child, next);
  }
}

/** Empties the sections in a page that are shown already. Parsing thousands of photos would interrupt scrolling. */
function withoutKnown(text) {
  const known = new Set(all("main section").map(({ dataset }) => dataset.version));
  const section = /(<section [^>]*?data-version="(\w+)"[^>]*>).*?<\/section>/gs;
  return text.replace(section, (whole, tag, version) => (known.has(version) ? `${tag}</section>` : whole));
}

let [isOutdated, hasEnded] = [false, false];
/** The page as it was fetched last, and the number of that request. */
let [fetched, fetches] = ["", 0];

/** Fetches the page again, and shows what has changed. */
async function refresh() {
  isOutdated = true;
  if (isBusy() || hasEnded) return;
  isOutdated = false;
  const number = ++fetches;
  // For this, the peer does not ask the cluster again for everything.
  const asked = load(location.href, 15000, { "X-Veil-Update": "1" });
  const text = await asked.then((answer) => answer.text()).catch(() => "");
  // The user may have begun something meanwhile.
  if (isBusy()) isOutdated = true;
  if (isBusy() || hasEnded || number !== fetches || (text && text === fetched)) return;
  const page = new DOMParser().parseFromString(withoutKnown(text), "text/html");
  if (meta("peer", page) !== meta("peer")) return say(word("script.lost"), true);
  fetched = text;
  const { activeElement, body } = document;
  const focused = activeElement.closest("nav, main") && markOf(activeElement);
  for (const part of ["nav", "main"]) update(find(part), find(part, page));
  document.title = page.title;
  complete();
  if (focused && document.activeElement === body) {
    const candidates = all("nav a, main a, main button, main input");
    (candidates.find((one) => markOf(one) === focused) ?? find("main")).focus({ preventScroll: true });
  }
}

let [isRefreshing, pauseMs] = [false, 150];

/** Refreshes the page after a pause, which is longer if that takes long. So many changes in a row cost little. */
async function refreshSoon() {
  isOutdated = true;
  if (isRefreshing) return;
  isRefreshing = true;
  while (isOutdated && !isBusy() && !hasEnded) {
    await new Promise((done) => setTimeout(done, isSealing() ? 2000 + 10 * pauseMs : pauseMs));
    const began = performance.now();
    await refresh();
    pauseMs = Math.min(150 + 2 * (performance.now() - began), 5000);
  }
  isRefreshing = false;
}

const [DAY, MOMENT] = [{ dateStyle: "long" }, { dateStyle: "medium", timeStyle: "short" }].map(
  (style) => new Intl.DateTimeFormat(undefined, style),
);

/** Adds what the peer cannot know: how the user writes times, what they have selected, and so on. */
function complete() {
  const notify = find("#notify");
  if (notify) notify.hidden = window.Notification?.permission !== "default";
  for (const time of all("main time")) {
    const at = new Date(time.dateTime);
    if (time.textContent !== time.dateTime || Number.isNaN(at.getTime())) continue;
    time.textContent = ("day" in time.dataset ? DAY : MOMENT).format(at);
  }
  const [field, count] = [find("#search"), document.querySelectorAll(".gallery > li").length];
  if (field) field.placeholder = count > 1 ? word("script.search", { photos: photos(count) }) : field.ariaLabel;
  search();
  showSelection();
}

/** The content of a form, except for files. Numbers are numbers. */
function read(form, button) {
  const content = {};
  for (const field of form.elements) {
    if (!field.name || field.tagName === "BUTTON") continue;
    if (field.type === "checkbox") content[field.name] = field.checked;
    else if (field.type === "number") content[field.name] = Number(field.value);
    else content[field.name] = "json" in field.dataset ? JSON.parse(field.value) : field.value;
  }
  const ticked = all(".contacts :checked", form).map((box) => box.value);
  if (ticked.length) content.whom = [...ticked, content.whom].join(",");
  if (button?.name) content[button.name] = button.value;
  return content;
}

/** Empties a form whose change is made. The page is not updated while one of its fields has the focus. */
function finish(form) {
  // A number shows what holds. If the old one came back, the next Enter would undo the change.
  for (const field of all("input[type=number]", form)) field.defaultValue = field.value;
  form.reset();
  if (document.activeElement.matches("input") && document.activeElement.form === form) find("button", form).focus();
}

async function submit(form, button) {
  const images = "images" in form.dataset ? imagesFor(form) : undefined;
  const question = form.dataset.sure && fill(form.dataset.sure, { photos: photos(images?.length ?? 0) });
  if (question && !(await sure(question, find("button", form).textContent))) return;
  const [content, error] = [read(form, button), find(".error", form)];
  form.classList.add("busy");
  try {
    const done = await change(form.dataset.to, { images, ...content });
    if (done.then ?? form.dataset.then) return location.assign(done.then ?? form.dataset.then);
    if (done.ended) return end(done.said);
    form.closest("dialog")?.close();
    // A further sentence is a warning, such as who can still open the photos.
    say(done.said, done.said?.includes(". "));
    // The peer has drawn it.
    if (done.invitation) find("#invitation").innerHTML = done.invitation;
    if (done.recovery) find("#recovery").innerHTML = done.recovery;
    if (images) selected.clear();
    complete();
    // Meanwhile, the user may have typed something else.
    if (JSON.stringify(read(form, button)) === JSON.stringify(content)) finish(form);
  } catch ({ message }) {
    if (error) error.textContent = message;
    else say(message, true);
  } finally {
    form.classList.remove("busy");
  }
  if (find("nav")) refresh();
}

/** Leaves nothing but some last words. */
function end(words) {
  hasEnded = true;
  listen();
  document.body.className = "alone";
  document.body.replaceChildren(make("main"));
  find("main").append(make("h1", { textContent: words }));
}

/** Whether this page tells the desktop of news. One does it for all, and listens even while it is not seen. */
let notifies = false;

function notifyIfAllowed() {
  if (notifies || window.Notification?.permission !== "granted") return;
  // The page has the lock until it is closed. Then the next one gets it.
  navigator.locks.request("notifications", () => {
    notifies = true;
    listen();
    return new Promise(() => {});
  });
}

function notify(text) {
  const notification = new Notification("Veil", { body: text, tag: "veil", renotify: true });
  notification.addEventListener("click", () => {
    window.focus();
    location.assign("inbox");
  });
}

let events, watchdog;

/** The peer sends an event at least every ten seconds. After a longer silence, the connection is replaced. */
function expectEvent() {
  clearTimeout(watchdog);
  watchdog = setTimeout(async () => {
    // This clears away the other dead connections.
    if (events) await ensurePeer().catch(() => {});
    events?.close();
    events = undefined;
    listen();
  }, 15000);
}

/** Listens while the page is seen: browsers allow few connections to one server. */
function listen() {
  const isNeeded = (notifies || !document.hidden) && !hasEnded;
  if (!isNeeded) {
    events?.close();
    events = undefined;
  }
  if (!isNeeded || events) return;
  events = new EventSource("events");
  expectEvent();
  for (const kind of ["change", "notices", "silence", "progress"]) events.addEventListener(kind, expectEvent);
  events.addEventListener("change", refreshSoon);
  events.addEventListener("notices", (event) => { if (notifies) notify(event.data); });
  // Whoever does not look at the page need not be shown what is new.
  events.addEventListener("silence", () => { if (!document.hidden) refreshSoon(); });
  events.addEventListener("progress", (event) => { if (!isSealing()) say(event.data); });
  // Whatever has happened before the connection was there was not told.
  events.addEventListener("open", refreshSoon);
  // This says whether the peer has ended. If not, the browser connects again.
  events.addEventListener("error", refreshSoon);
}

/** Calls a function for clicks on the elements with a selector, including those that come later. */
function onClick(css, handle) {
  document.addEventListener("click", (event) => {
    const element = event.target.closest(css);
    if (element) handle(element, event);
  });
}

function start() {
  if ("entrance" in document.body.dataset) return enter();
  document.addEventListener("submit", (event) => {
    event.preventDefault();
    const form = event.target;
    if (form.id === "seal") sealChosen();
    // The buttons of a busy form are not disabled, because they would lose the focus.
    else if (!form.matches(".busy, .grid")) submit(form, event.submitter);
  });
  // The page for joining has nothing else.
  if (!find("nav")) return;
  all("nav > *, main > *").forEach(remember);
  complete();
  listen();
  notifyIfAllowed();
  document.addEventListener("visibilitychange", () => {
    listen();
    if (!document.hidden) refresh();
  });
  document.addEventListener("focusout", () => setTimeout(() => { if (isOutdated) refreshSoon(); }));
  onClick("#notify", async () => {
    await Notification.requestPermission();
    complete();
    notifyIfAllowed();
  });
  onClick("#said", () => { if (!isSealing()) say(""); });
  onClick("[data-copy]", (button) =>
    navigator.clipboard.writeText(button.dataset.copy).then(() => say(word("script.copied")), ({ message }) => say(message)),
  );
  onClick("dialog button[value]", (button) => button.closest("dialog").close(button.value));
  startGallery();
  startViewer();
  startSealing();
}
