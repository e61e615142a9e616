
// Shows photos in the whole window. A view is only used by a button or key that has said so.

/** How often the peer is told that the viewer is still open, milliseconds. */
const ALIVE_MS = 20000;

/**
 * While the viewer is open: its `id`, the `image` that it shows, and the images of others that were `opened`, which
 * the peer keeps in memory. It outlasts a reload.
 */
let sitting;
/** Whether a picture is being opened. Further steps would use views of photos that nobody gets to see. */
let isOpening = false;

const tileOf = (image) => all(".gallery > li").find((tile) => imageOf(tile) === image);
const isOwn = (tile) => !("left" in tile.dataset);
const isFree = (tile) => isOwn(tile) || Boolean(sitting?.opened.includes(imageOf(tile)));
const store = () => (sitting ? sessionStorage.setItem("sitting", JSON.stringify(sitting)) : sessionStorage.clear());

/** The tiles that the viewer steps through: all of the user's own, or those of one section that can be opened. */
function sequence(tile) {
  if (!tile) return [];
  return isOwn(tile) ? tilesIn() : tilesIn(tile.closest("section")).filter((one) => isFree(one) || one.dataset.left > 0);
}

/** The tile that is `by` steps from the one that is shown. */
function neighbour(by) {
  const tile = tileOf(sitting?.image);
  const tiles = sequence(tile);
  return tiles.includes(tile) ? tiles[tiles.indexOf(tile) + by] : undefined;
}

function askToOpen(tile) {
  const count = Number(tile.dataset.left);
  const question = word("script.sure", { views: word(count === 1 ? "script.one_view" : "script.views", { count }) });
  return sure(sequence(tile).length > 1 ? `${question} ${word("script.sure_more")}` : question, word("script.open"));
}

async function openTile(tile, event) {
  // These are left to the link.
  if (tile.dataset.left === "0" || (isOwn(tile) && (event.ctrlKey || event.metaKey))) return;
  event.preventDefault();
  if (isOpening || !(isFree(tile) || (await askToOpen(tile))) || !tileOf(imageOf(tile))) return;
  sitting = { id: crypto.randomUUID(), opened: [] };
  show(imageOf(tile));
}

/** Fills the viewer, which has no picture yet. */
function frame(heading, said) {
  const viewer = find("#picture");
  find("img", viewer).removeAttribute("src");
  find("h2", viewer).textContent = heading;
  find("p", viewer).textContent = said;
  find(".message", viewer).replaceChildren();
  for (const element of all("#save, #details", viewer)) element.hidden = true;
  if (!viewer.open) viewer.showModal();
  showSteps();
  return viewer;
}

/** Says on the buttons for the next and the previous photo what they cost. */
function showSteps() {
  for (const [button, tile] of [[find("#previous"), neighbour(-1)], [find("#next"), neighbour(1)]]) {
    // The keys have to go on working.
    if (!tile && button === document.activeElement) find("#picture .stage").focus();
    button.disabled = !tile;
    const costs = tile?.dataset.left === "1" ? "script.costs_last" : "script.costs";
    find("small", button).textContent = tile && !isFree(tile) ? word(costs) : "";
  }
  const tile = tileOf(sitting?.image);
  const tiles = sequence(tile);
  const position = { number: (tiles.indexOf(tile) + 1).toLocaleString(), count: tiles.length.toLocaleString() };
  find("#position").textContent = tiles.includes(tile) ? word("script.position", position) : "";
}

let lacksAvif;

/** Has the peer open an image. If it may be impossible to show, the user decides whether to use a view. */
async function openImage(request) {
  lacksAvif ??= await make("img", { src: "sample.avif" }).decode().then(() => false, () => true);
  const send = (ask) => change("view", { ...request, lacks_avif: lacksAvif, ask });
  const done = await send(true);
  if (!done.question) return done;
  const isWanted = sitting?.id === request.sitting && (await sure(done.question, word("script.open")));
  return isWanted ? send(false) : { said: word("script.not_opened") };
}

/** Shows an image. This uses a view if it is somebody else's, and neither opened in this sitting nor `free`. */
async function show(image, free = sitting.opened.includes(image)) {
  const [tile, own] = [tileOf(image), sitting];
  // An update of the page may take the tile out of it before the answer comes.
  const section = tile.closest("section");
  sitting.image = image;
  store();
  const viewer = frame(nameOf(tile), "");
  const [picture, message] = [find("img", viewer), find(".message", viewer)];
  Object.assign(find("#details"), { hidden: !isOwn(tile), href: `image/${image}` });
  isOpening = true;
  try {
    const done = await openImage(isOwn(tile) ? { image } : { image, sitting: own.id, free });
    // The viewer was closed. As the picture is not fetched, the next view returns this one.
    if (sitting !== own) return;
    own.opened = own.opened.filter((other) => other !== image);
    find("#save").hidden = !isOwn(tile);
    if (!done.picture || done.refused) throw new Error(done.said);
    if (!isOwn(tile)) own.opened.push(image);
    store();
    const from = word("script.from", { owner: section.dataset.owner });
    find("p", viewer).textContent = isOwn(tile) ? find("h2", section).textContent : `${done.said} · ${from}`;
    picture.src = done.picture;
    const isShown = await picture.decode().then(() => true, () => false);
    if (sitting !== own) return;
    if (!isShown) throw new Error(word(isOwn(tile) ? "script.cannot_show" : "script.damaged", section.dataset));
  } catch (error) {
    if (sitting !== own) return;
    picture.removeAttribute("src");
    message.textContent = error.message;
  } finally {
    isOpening = false;
    showSteps();
  }
}

function step(by) {
  const tile = neighbour(by);
  if (tile && !isOpening) show(imageOf(tile));
}

/** Downloads the original of an own photo. */
async function save() {
  const { image } = sitting;
  const tile = tileOf(image);
  const name = tile.dataset.file ?? nameOf(tile);
  try {
    const done = await change("view", { image, original: true });
    if (!done.picture) throw new Error(done.said);
    make("a", { href: done.picture, download: /\.\w{3,4}$/.test(name) ? name : `${name}.${done.extension}` }).click();
  } catch (error) {
    find("#picture .message").textContent = error.message;
  }
}

// If the peer does not hear this, it ends the sitting by itself.
const tellOfSitting = (open) => sitting?.opened.length && change("sitting", { sitting: sitting.id, open }).catch(() => {});

/** Nothing of an opened picture stays in the page or the peer. */
function endSitting() {
  find("#picture img").removeAttribute("src");
  tellOfSitting(false);
  sitting = undefined;
  store();
}

function startViewer() {
  const viewer = find("#picture");
  onClick("[data-first]", (button, event) => openTile(find("li:not([hidden]):has(.sealed)", button.closest("section")), event));
  onClick("a.cover", (link, event) => {
    event.preventDefault();
    find("img", frame(link.textContent, link.dataset.said)).src = link.href;
  });
  // The second click of a double click would use a view of a photo that nobody has seen.
  const clicked = (by) => (_, event) => { if (event.detail < 2 || (neighbour(by) && isFree(neighbour(by)))) step(by); };
  onClick("#previous", clicked(-1));
  onClick("#next", clicked(1));
  onClick("#save", save);
  // The event that tells of the end comes later.
  onClick("#picture button[value], #details", endSitting);
  // By now, it may show the next picture.
  viewer.addEventListener("close", () => { if (!viewer.open) endSitting(); });
  viewer.addEventListener("keydown", (event) => {
    const by = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    // A key that is held down would use up a whole album.
    if (by && neighbour(by) && !event.altKey && (!event.repeat || isFree(neighbour(by)))) step(by);
  });
  addEventListener("pagehide", () => find("img", viewer).removeAttribute("src"));
  setInterval(() => tellOfSitting(true), ALIVE_MS);
  sitting = JSON.parse(sessionStorage.getItem("sitting")) ?? undefined;
  if (sitting && tileOf(sitting.image)) show(sitting.image, true);
  else if (sitting) endSitting();
}
