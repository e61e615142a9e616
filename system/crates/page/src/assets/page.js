// Makes changes, and keeps an open page up to date. Without it, the page can still be read.
"use strict";

const find = (css, within = document) => within.querySelector(css);
const say = (text) => { find("#said").textContent = text; };
const meta = (name, page) => find(`meta[name=${name}]`, page)?.content ?? "";

/** Fails unless the peer answers that has drawn this page. Once it has ended, any program can get its port. */
async function ensurePeer() {
  const answer = await fetch("peer").catch(() => undefined);
  if (!answer?.ok || (await answer.text()) !== meta("peer")) throw new Error(document.body.dataset.lost);
}

/** Sends a change. Fails with the peer's words. */
async function change(to, content) {
  // `veil open` has just made sure for the entrance.
  if (meta("peer")) await ensurePeer();
  let answer;
  try {
    answer = await fetch(to, {
      method: "POST",
      headers: { "Content-Type": "application/json", "X-Veil-Change": meta("change") },
      body: JSON.stringify(content),
    });
  } catch {
    throw new Error(document.body.dataset.lost);
  }
  if (!answer.ok) throw new Error(await answer.text());
  return answer.status === 204 ? {} : answer.json();
}

/** Hands over the ticket, which nobody else shall find in the address. */
async function enter() {
  const ticket = location.hash.slice(1);
  history.replaceState(null, "", location.pathname);
  try {
    await change("session", { ticket });
    location.replace("mine");
  } catch (error) {
    say(error.message);
  }
}

/** Asks the user, and returns whether the answer is yes. */
function sure(question) {
  const dialog = find("#sure");
  find("p", dialog).textContent = question;
  dialog.returnValue = "";
  dialog.showModal();
  return new Promise((answer) => {
    // The event may still be that of the question before.
    dialog.onclose = () => { if (!dialog.open) answer(dialog.returnValue === "yes"); };
  });
}

function showPicture(address, text) {
  const dialog = find("#picture");
  find("img", dialog).src = address;
  find("p", dialog).textContent = text;
  dialog.showModal();
}

/** Nothing of an opened picture stays in the page. */
function clearPicture() {
  find("#picture img")?.removeAttribute("src");
}

// The value of a box to tick is not what the user changes, and its default is another one.
const isTouched = (field) =>
  field === document.activeElement ||
  (field.type === "checkbox" ? field.checked !== field.defaultChecked : field.value !== field.defaultValue);

/** Whether a new version of the page would take something away from the user. */
const isBusy = () =>
  find("dialog[open], main details[open], main form.busy") ||
  [...document.querySelectorAll("main input")].some(isTouched);

/** What an element and the one that takes its place have in common. Many forms have the same buttons. */
function markOf(element) {
  const fields = [...(element.closest("form")?.elements ?? [])];
  const about = fields.map(({ type, name, value }) => (type === "hidden" ? value : name));
  return JSON.stringify([element.getAttribute("href") ?? element.textContent, ...about]);
}

let isOutdated = false;

/** The parts of the page that change, as the peer has drawn them last. */
const drawn = {};
const PARTS = ["nav", "main"];

/** Fetches the page again, and shows what has changed. */
async function refresh() {
  isOutdated = true;
  if (isBusy()) return;
  isOutdated = false;
  // For this, the peer does not ask the cluster again for everything.
  const asked = fetch(location.href, { headers: { "X-Veil-Update": "1" } });
  const text = await asked.then((answer) => answer.text()).catch(() => "");
  const page = new DOMParser().parseFromString(text, "text/html");
  if (meta("peer", page) !== meta("peer")) return say(document.body.dataset.lost);
  if (isBusy()) {
    // The user has begun something meanwhile.
    isOutdated = true;
    return;
  }
  const { activeElement, body } = document;
  const focused = activeElement !== body && markOf(activeElement);
  const invitation = find("#invitation");
  for (const part of PARTS) {
    const now = find(part, page).innerHTML;
    if (now !== drawn[part]) find(part).innerHTML = now;
    drawn[part] = now;
  }
  // The peer shows it only once.
  if (invitation && !invitation.isConnected) find("#invitation")?.replaceWith(invitation);
  document.title = page.title;
  complete();
  if (focused && document.activeElement === body) {
    const all = [...document.querySelectorAll("nav a, main a, main button, main summary")];
    (all.find((one) => markOf(one) === focused) ?? find("main")).focus({ preventScroll: true });
  }
}

/** Adds what the peer cannot know: how the user writes times, and whether there can be notifications. */
function complete() {
  const notify = find("#notify");
  if (notify) notify.hidden = window.Notification?.permission !== "default";
  for (const time of document.querySelectorAll("main time")) {
    const at = new Date(time.dateTime);
    if (!Number.isNaN(at.getTime())) time.textContent = at.toLocaleString();
  }
}

/** The content of a form, except for files. Numbers are numbers. */
function read(form, button) {
  const content = {};
  for (const field of form.elements) {
    if (!field.name || field.tagName === "BUTTON") continue;
    const isNumber = field.type === "number" || "number" in field.dataset;
    content[field.name] = field.type === "checkbox" ? field.checked : isNumber ? Number(field.value) : field.value;
  }
  if (button?.name) content[button.name] = button.value;
  return content;
}

/** Empties a form whose change is made. The page is not updated while one of its fields has the focus. */
function finish(form) {
  // A number shows what holds. If the old one came back, the next Enter would undo the change.
  for (const field of form.querySelectorAll("input[type=number]")) field.defaultValue = field.value;
  form.reset();
  if (document.activeElement.matches("input") && document.activeElement.form === form) find("button", form).focus();
}

async function submit(form, button) {
  if (form.dataset.sure && !(await sure(form.dataset.sure))) return;
  const content = read(form, button);
  form.classList.add("busy");
  try {
    const done = await change(form.dataset.to, content);
    say(done.said);
    if (done.picture) showPicture(done.picture, done.said);
    // The peer has drawn it.
    if (done.invitation) find("#invitation").innerHTML = done.invitation;
    complete();
    if (form.dataset.then) location.assign(form.dataset.then);
    // Meanwhile, the user may have typed something else.
    if (JSON.stringify(read(form, button)) === JSON.stringify(content)) finish(form);
  } catch (error) {
    say(error.message);
  }
  form.classList.remove("busy");
  refresh();
}

/** A file in Base64. */
const encoded = (file) => new Promise((done, failed) => {
  const reader = new FileReader();
  reader.onload = () => done(reader.result.slice(reader.result.indexOf(",") + 1));
  reader.onerror = () => failed(reader.error);
  reader.readAsDataURL(file);
});

/** The photos that are being sealed or wait for it. None is taken twice, however often the user presses the button. */
const taken = new Set();
/** Settles when the last of them is sealed. */
let sealing = Promise.resolve();

/** All that the user has put into the form for photos, to be compared. */
const filledIn = (form) =>
  [JSON.stringify(read(form)), ...find("#photos", form).files, ...find("#cover", form).files];

/** Has the chosen photos sealed, after those that were chosen before. */
function take(form) {
  const photos = [...find("#photos", form).files].filter((photo) => !taken.has(photo));
  if (!photos.length) return;
  const list = find("#files", form);
  if (!taken.size) list.replaceChildren();
  const lines = photos.map((photo) => {
    taken.add(photo);
    const line = document.createElement("li");
    line.textContent = `${photo.name} ${form.dataset.waiting}`;
    list.append(line);
    return line;
  });
  form.classList.add("busy");
  const [settings, cover, content] = [read(form), find("#cover", form).files[0], filledIn(form)];
  sealing = sealing
    .then(() => seal(form, photos, lines, settings, cover))
    .then((failed) => settle(form, photos, failed, content));
}

/** Seals photos one after the other, and says of each what becomes of it. Returns those that could not be sealed. */
async function seal(form, photos, lines, settings, cover) {
  const failed = [];
  for (const [at, photo] of photos.entries()) {
    const line = lines[at];
    line.textContent = `${photo.name} ${form.dataset.sealing}`;
    try {
      // The peer would stop reading, which looks as if it had ended.
      const isTooLarge = [photo, cover].some((file) => file?.size > Number(form.dataset.largest));
      if (isTooLarge) throw new Error(form.dataset.tooLarge);
      const files = { photo: await encoded(photo), cover: cover ? await encoded(cover) : null };
      line.textContent = (await change("seal", { ...settings, ...files, name: photo.name })).said;
    } catch (error) {
      line.textContent = `${photo.name}: ${error.message}`;
      failed.push(photo);
    }
  }
  return failed;
}

/** Takes out of the form what is sealed, but nothing that the user has put in since `content` was read. */
function settle(form, photos, failed, content) {
  for (const photo of photos) taken.delete(photo);
  const [input, now] = [find("#photos", form), filledIn(form)];
  const isSame = now.length === content.length && now.every((one, at) => one === content[at]);
  const left = [...input.files].filter((photo) => failed.includes(photo) || !photos.includes(photo));
  if (isSame && !left.length) {
    finish(form);
    find("details", form).open = false;
  } else if (left.length < input.files.length) {
    const files = new DataTransfer();
    for (const photo of left) files.items.add(photo);
    input.files = files.files;
  }
  if (taken.size) return;
  say([...find("#files", form).children].map((line) => line.textContent).join(" "));
  form.classList.remove("busy");
  refresh();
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

let events;

/** Listens while the page is seen: browsers allow few connections to one server. */
function listen() {
  const isNeeded = notifies || !document.hidden;
  if (!isNeeded) {
    events?.close();
    events = undefined;
  }
  if (!isNeeded || events) return;
  let [waiting, isNew] = [undefined, true];
  const refreshSoon = () => {
    clearTimeout(waiting);
    waiting = setTimeout(refresh, 150);
  };
  events = new EventSource("events");
  events.addEventListener("change", refreshSoon);
  events.addEventListener("notices", (event) => {
    if (notifies) notify(event.data);
    refreshSoon();
  });
  // Whoever does not look at the page need not be shown what is new.
  events.addEventListener("silence", () => { if (!document.hidden) refreshSoon(); });
  events.addEventListener("progress", (event) => say(event.data));
  events.addEventListener("open", () => {
    // Whatever has happened while the connection was broken was not told.
    if (!isNew) refresh();
    isNew = false;
  });
  // This says whether the peer has ended. If not, the browser connects again.
  events.addEventListener("error", refreshSoon);
}

function start() {
  for (const part of PARTS) drawn[part] = find(part).innerHTML;
  complete();
  listen();
  notifyIfAllowed();
  document.addEventListener("visibilitychange", () => {
    listen();
    if (!document.hidden) refresh();
  });
  document.addEventListener("submit", (event) => {
    event.preventDefault();
    const form = event.target;
    if (form.id === "seal") take(form);
    // The buttons of a busy form are not disabled, because they would lose the focus.
    else if (form.dataset.to && !form.classList.contains("busy")) submit(form, event.submitter);
  });
  document.addEventListener("click", async (event) => {
    if (event.target.classList.contains("cover")) {
      event.preventDefault();
      showPicture(event.target.href, event.target.dataset.said);
    }
    if (event.target.id !== "notify") return;
    await Notification.requestPermission();
    complete();
    notifyIfAllowed();
  });
  document.addEventListener("input", ({ target }) => {
    if (target.id !== "whom") return;
    // Whatever is suggested replaces the whole text, the names before the last one included.
    const [before] = target.value.match(/^.*,\s*/) ?? [""];
    for (const option of target.list.options) option.value = before + (option.dataset.name ??= option.value);
  });
  document.addEventListener("focusout", () => setTimeout(() => { if (isOutdated) refresh(); }, 150));
  for (const dialog of document.querySelectorAll("dialog")) {
    dialog.addEventListener("click", (event) => {
      if (event.target.tagName !== "BUTTON") return;
      dialog.close(event.target.value);
      // The event that tells of it comes later.
      if (dialog.id === "picture") clearPicture();
    });
    dialog.addEventListener("close", () => { if (isOutdated) refresh(); });
  }
  // Escape closes it, too. By now, it may show the next picture.
  find("#picture").addEventListener("close", ({ target }) => { if (!target.open) clearPicture(); });
  addEventListener("pagehide", clearPicture);
  addEventListener("beforeunload", (event) => {
    // The browser asks the user, who would lose the photos that wait.
    if (taken.size) event.preventDefault();
  });
  addEventListener("dragover", (event) => {
    // Text can be dragged, too, into a field.
    if (!event.dataTransfer.types.includes("Files")) return;
    // Otherwise, the browser would show the photo in place of this page.
    event.preventDefault();
    find("#seal")?.classList.add("over");
  });
  addEventListener("dragleave", () => find("#seal")?.classList.remove("over"));
  addEventListener("drop", (event) => {
    if (!event.dataTransfer.files.length) return;
    event.preventDefault();
    const form = find("#seal");
    if (!form) return;
    form.classList.remove("over");
    // The user still says for whom.
    find("#photos", form).files = event.dataTransfer.files;
    find("#whom", form).focus();
  });
}

if ("entrance" in document.body.dataset) enter();
else start();
