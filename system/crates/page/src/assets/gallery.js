
// Searches and selects photos, and opens the dialogs for several of them.

const imageOf = ({ firstElementChild: face }) => (face.value ?? face.getAttribute("href")).slice(-32);
const nameOf = (tile) => find("b", tile)?.textContent ?? find("img", tile).alt;
const tilesIn = (within = find("main")) => all(".gallery > li:not([hidden])", within);

/** The ids of the selected images. */
const selected = new Set();
/** The tile that was selected last, from which a click with Shift selects all. */
let anchor;
/** The images that the open dialog is for. */
let meant = [];

/** The images that a button or form is for: those of its dialog or section, or else the selected ones. */
function imagesFor(element) {
  if (element.closest("dialog")) return meant;
  const section = element.closest("section");
  return section ? all(".gallery > li", section).map(imageOf) : [...selected];
}

function select(tiles, isSelected) {
  for (const tile of tiles) selected[isSelected ? "add" : "delete"](imageOf(tile));
  showSelection();
}

function showSelection() {
  const bar = find("#selection");
  if (!bar || (bar.hidden && !selected.size)) return;
  // Photos that are gone or hidden must not be changed unseen.
  const seen = new Set(tilesIn().map(imageOf));
  for (const image of selected) if (!seen.has(image)) selected.delete(image);
  for (const tile of all(".gallery > li")) tile.lastElementChild.checked = selected.has(imageOf(tile));
  for (const section of all("main section")) {
    const [box, ticked] = [find(".all", section), tilesIn(section).map((tile) => tile.lastElementChild.checked)];
    box.checked = ticked.length > 0 && !ticked.includes(false);
    box.indeterminate = !box.checked && ticked.includes(true);
  }
  bar.hidden = !selected.size;
  find("main").classList.toggle("selecting", !bar.hidden);
  find("p", bar).textContent = word("script.selected", { count: selected.size.toLocaleString() });
}

/** A text without case and accents. */
const plain = (text) => text.normalize("NFD").replace(/\p{M}/gu, "").toLowerCase();

/** Hides the photos that lack one of the words in the search field, in their name, album, owner or date. */
function search() {
  const [main, words] = [find("main"), plain(find("#search")?.value ?? "").split(/\s+/).filter(Boolean)];
  if (!words.length && !main.matches(".searching")) return;
  main.classList.toggle("searching", words.length > 0);
  for (const section of all("section", main)) {
    const { album = "", owner } = section.dataset;
    const about = plain(`${album} ${owner} ${find("time", section).textContent}`);
    const lacking = words.filter((one) => !about.includes(one));
    for (const tile of all(".gallery > li", section)) {
      tile.hidden = lacking.some((one) => !plain(nameOf(tile)).includes(one));
    }
    section.hidden = !find(".gallery > li:not([hidden])", section);
  }
  find("#no-match")?.remove();
  if (words.length && !find("section:not([hidden])", main)) {
    main.append(make("p", { id: "no-match", className: "empty", role: "status", textContent: word("script.no_match") }));
  }
}

/** The user's albums that the page shows. */
const ownAlbums = () => all("section[data-album]").filter(({ dataset }) => dataset.owner === document.body.dataset.user);

/** Opens a dialog with a form, and suggests contacts and albums. */
async function openForm(dialog, heading, error = "") {
  find("h2", dialog).textContent = heading;
  find(".error", dialog).textContent = error;
  find("#albums").replaceChildren(...ownAlbums().map(({ dataset }) => make("option", { value: dataset.album })));
  if (!dialog.open) dialog.showModal();
  const contacts = find(".contacts", dialog);
  if (!contacts) return;
  find("[name=whom]", dialog).focus();
  const names = await load("contacts", 15000).then((answer) => answer.json()).catch(() => []);
  const listed = all("input", contacts).map((box) => box.value);
  for (const name of names.filter((one) => !listed.includes(one))) {
    contacts.append(make("label"));
    contacts.lastChild.append(make("input", { type: "checkbox", value: name }), name);
  }
}

function startGallery() {
  const headings = { share: "script.share", move: "script.move", ask: "script.ask" };
  onClick("[data-open]", (button) => {
    meant = imagesFor(button);
    const dialog = find(`#${button.dataset.open}`);
    // Whoever was ticked for other photos is not meant now.
    find("form", dialog).reset();
    openForm(dialog, word(headings[dialog.id], { photos: photos(meant.length) }));
  });
  onClick(".gallery > li", (tile, event) => {
    const isBox = event.target === tile.lastElementChild;
    if (!isBox && !selected.size) return openTile(tile, event);
    if (!isBox) event.preventDefault();
    const tiles = tilesIn();
    const ends = [tiles.indexOf(event.shiftKey && tiles.includes(anchor) ? anchor : tile), tiles.indexOf(tile)];
    select(tiles.slice(Math.min(...ends), Math.max(...ends) + 1), !selected.has(imageOf(tile)));
    anchor = tile;
  });
  onClick("input.all", (box) => select(tilesIn(box.closest("section")), box.checked));
  onClick("#unselect", () => select(tilesIn(), false));
  find("#search")?.addEventListener("input", complete);
  document.addEventListener("keydown", (event) => {
    if (find("dialog[open]") || !find("#search") || event.target.matches("input:not([type=checkbox])")) return;
    if (event.key === "Escape") select(tilesIn(), false);
    else if (event.key === "/") find("#search").focus();
    else if (event.key === "a" && (event.ctrlKey || event.metaKey)) select(tilesIn(), true);
    else return;
    event.preventDefault();
  });
}
