
// Takes photos and folders that are dropped or chosen, and has them sealed.

/** How many photos are sent at a time. Browsers open six connections, and the page needs some for itself. */
const AT_A_TIME = 4;
/** How many of the chosen photos the form shows. */
const SHOWN = 5;
/** How many files are compared with an album to tell whether it was made of their folder. */
const COMPARED = 3;
/** The status of an answer about a file that is no photo, or cannot be sealed. Other errors would be the same for all. */
const BAD_FILE = 415;

/** The files that the form is for. */
let chosen = [];
/** Ends when the peer has said which files these are. */
let choosing;
/** The names of the photos in each of the user's albums, and the name that the chosen files would get if it were free. */
let [albums, wantedAlbum] = [new Map(), ""];
/** The album of each batch that is being sealed or waits for it. It may not exist yet. */
const comingAlbums = [];
/** The end of the last batch. */
let sealing = Promise.resolve();
/** When the last photo was queued. The ids of the images begin with these times, which keeps them in order. */
let queuedMs = 0;

const isSealing = () => comingAlbums.length > 0;
const byName = (a, b) => a.name.localeCompare(b.name, undefined, { numeric: true });
const isPicture = (file) => /\.(jpe?g|png|hei[cf]|avif|webp|gif|tiff?)$/i.test(file.name);
const isFilm = (file) => file.type.startsWith("video/");

/** A file that the browser has handed over: its `path`, and how to `get` it. */
const listed = (file) => ({ path: file.webkitRelativePath || file.name, get: () => file });

/** The same for all files in what was dropped. A folder that cannot be read only matters if the peer chooses it. */
async function filesIn(entry) {
  const path = entry.fullPath.slice(1);
  if (entry.isFile) return [{ path, get: () => new Promise((done, failed) => entry.file(done, failed)) }];
  // Hidden folders can be huge. Their first level is enough for the peer to recognise a library.
  if (/\/\.[^/]*\//.test(path)) return [];
  const reader = entry.createReader();
  const parts = [];
  try {
    for (;;) {
      // It gives a part of the folder each time.
      const entries = await new Promise((done, failed) => reader.readEntries(done, failed));
      if (!entries.length) return parts.flat();
      for (const one of entries) parts.push(await filesIn(one));
    }
  } catch (error) {
    return [{ path, get: () => Promise.reject(error) }];
  }
}

/** The name of the folder, or today's date. */
function nameFor(files, folder, answer) {
  if (!folder && files.length < 2) return "";
  const fitting = (name) => [...name.replaceAll("›", "")].slice(0, 35).join("").trim();
  let wanted = fitting(folder ?? "");
  // Viewers see the name, so it must not tell the time either.
  if (folder && answer.is_folder_dated && !albums.has(wanted)) {
    wanted = fitting(folder.replace(/\P{L}*\p{N}\P{L}*/gu, " "));
  }
  return wanted || fitting(DAY.format(new Date()));
}

/** Whether an album was made of these files. Every camera has an IMG_0001.jpg, so the peer compares their content. */
async function isMadeOf(album, files) {
  const names = new Set(albums.get(album));
  let sample = files.filter((file) => names.has(file.name));
  if (!sample.length) sample = files.filter(isPicture).slice(0, albums.get(album).length);
  for (const file of sample.slice(0, COMPARED)) {
    if (!(await change("albums-with", file).catch(() => [])).includes(album)) return false;
  }
  return sample.length > 0;
}

/** The wanted name, with a number if an album of other photos has it. */
async function albumFor(files, wanted) {
  for (let number = 1; ; number++) {
    const name = number > 1 ? `${wanted} (${number})` : wanted;
    if (!albums.has(name) || (await isMadeOf(name, files))) return name;
  }
}

/** Opens the form for new files. While the user says for whom they are, the peer picks those that `veil seal` would. */
function choose(found, folder) {
  const dialog = find("#add");
  if (!dialog.open) find("#seal").reset();
  find("#album").value = wantedAlbum = "";
  offer([]);
  const pick = async () => {
    const coming = comingAlbums.filter(Boolean).map((name) => [name, []]);
    const answer = await change("choose", { paths: found.map(({ path }) => path) });
    const paths = new Set(answer.paths);
    const files = await Promise.all(found.filter(({ path }) => paths.has(path)).map(({ get }) => get())).catch(
      ({ message }) => { throw new Error(word("script.unreadable", { reason: message })); },
    );
    if (choosing !== own || !dialog.open) return;
    if (files.every(isFilm)) throw new Error(word("script.no_photos"));
    albums = new Map([...coming, ...answer.albums]);
    wantedAlbum = nameFor(files, folder, answer);
    const album = await albumFor(files.sort(byName), wantedAlbum);
    if (choosing !== own || !dialog.open) return;
    find("#album").value ||= album;
    find("h2", dialog).textContent = showChosen(files);
  };
  const own = pick().catch(({ message }) => {
    if (choosing !== own) return;
    dialog.close();
    say(message, true);
  });
  choosing = own;
}

const offer = (files, error) => openForm(find("#add"), showChosen(files), error);

/** Puts files into the form, and returns its heading. */
function showChosen(files) {
  chosen = files;
  const pictures = files.filter((file) => !isFilm(file));
  const shown = pictures.slice(0, SHOWN).map((file) => {
    const picture = make("img", { src: URL.createObjectURL(file), alt: "" });
    picture.decode().catch(() => picture.remove()).finally(() => URL.revokeObjectURL(picture.src));
    return picture;
  });
  find("#seal .chosen").replaceChildren(...shown);
  explainForm();
  return word("script.add", { photos: files.length ? photos(pictures.length) : "…" });
}

const namesIn = (whom) => [...new Set(whom.toLowerCase().split(/[, ]/).filter(Boolean))];

/** Says what submitting the form would do. */
function explainForm() {
  const album = find("#album").value.trim();
  const taken = albums.has(wantedAlbum) ? word("script.name_taken", { album: wantedAlbum }) : "";
  find("#album-note").textContent = albums.has(album) ? word("script.joins", { album }) : taken;
  const isShared = namesIn(read(find("#seal")).whom).length > 0;
  find("#seal button").textContent = word(isShared ? "script.share_button" : "script.keep_button");
}

/** Has the chosen files sealed, after those that were chosen before. None is taken twice. */
async function sealChosen() {
  const form = find("#seal");
  form.classList.add("busy");
  await choosing;
  const files = chosen;
  if (!files.length) return form.classList.toggle("busy", isSealing());
  chosen = [];
  const [settings, cover] = [read(form), find("#cover").files[0]];
  find("#add").close();
  form.classList.add("busy");
  const album = settings.album.trim();
  // The user may have been quicker than the form's note.
  const joined = albums.has(album) && album;
  comingAlbums.push(album);
  sealing = sealing.then(async () => {
    const result = await sealAll(files, settings, cover);
    comingAlbums.shift();
    find("#toast progress").hidden = true;
    report(result, settings, joined);
    await refresh();
    form.classList.toggle("busy", isSealing());
  });
}

async function sealOne(file, settings, cover) {
  const { largest, tooLarge } = find("#seal").dataset;
  const refuse = (message, status) => { throw Object.assign(new Error(message), { status }); };
  if (isFilm(file)) refuse(word("script.no_photo"), BAD_FILE);
  // The peer would stop reading, which looks as if it had ended.
  if (cover?.size > Number(largest)) refuse(`${cover.name}: ${tooLarge}`);
  if (file.size > Number(largest)) refuse(tooLarge, BAD_FILE);
  // The same goes for a file that is gone, or cannot be read.
  await file.slice(0, 1).arrayBuffer().catch(({ message }) => refuse(message, BAD_FILE));
  const form = JSON.stringify({ ...settings, name: file.name, cover_bytes: cover?.size ?? 0 });
  return change("photo", new Blob([form, "\n", cover ?? "", file]));
}

/** Seals files until all are done, or one fails for a reason that is not in the file. */
async function sealAll(files, settings, cover) {
  const result = { sealed: 0, before: 0, elsewhere: 0, withheld: 0, located: 0, dated: 0, leftOut: [], noPreview: [], waiting: [...files], error: undefined };
  const [progress, count] = [find("#toast progress"), files.filter((file) => !isFilm(file)).length];
  const tell = () => {
    const done = result.sealed + result.before;
    say(word("script.sealing", { done: Math.min(done + 1, count), photos: photos(count) }), true);
    Object.assign(progress, { hidden: false, max: files.length, value: done + result.leftOut.length });
  };
  const work = async () => {
    while (result.waiting.length && !result.error) {
      const file = result.waiting.shift();
      tell();
      queuedMs = Math.max(Date.now(), queuedMs + 1);
      try {
        const done = await sealOne(file, { ...settings, queued_ms: queuedMs }, cover);
        result[done.is_new ? "sealed" : "before"] += 1;
        result.elsewhere += Number(done.is_elsewhere);
        if (done.no_preview) result.noPreview.push(`${file.name}: ${done.no_preview}`);
        result.withheld += Number(done.is_withheld);
        result.located += Number(done.has_location);
        result.dated += Number(done.is_dated);
      } catch ({ message, status }) {
        if (status === BAD_FILE) result.leftOut.push(`${file.name}: ${message}`);
        else [result.error, result.waiting] = [message, [file, ...result.waiting]];
      }
    }
  };
  await Promise.all(Array.from({ length: AT_A_TIME }, work));
  result.waiting.sort(byName);
  return result;
}

/** Says in one line what has become of a batch. What has not been tried returns to the form. */
function report({ sealed, before, elsewhere, withheld, located, dated, leftOut, noPreview, waiting, error }, settings, joined) {
  const notes = [...leftOut, ...noPreview];
  const whom = namesIn(settings.whom).join(", ");
  const parts = [
    sealed && word(whom ? "script.shared" : "script.kept", { photos: photos(sealed), whom }),
    sealed && joined && word("script.joined", { photos: photos(sealed), album: joined }),
    before && word(whom ? "script.before_shared" : "script.before", { count: photos(before) }),
    elsewhere && word("script.elsewhere", { count: photos(elsewhere) }),
    withheld && word("script.withheld", { count: photos(withheld) }),
    leftOut.length && word("script.left_out", { count: leftOut.length }),
    dated && word("script.dated", { count: photos(dated) }),
    noPreview.length && word("script.no_preview", { count: photos(noPreview.length) }),
    located && whom && word("script.located", { count: photos(located) }),
  ];
  say(parts.filter(Boolean).join(" "), Boolean(notes.length || withheld || dated || (sealed && joined) || (located && whom)));
  find("#files").replaceChildren(...notes.map((textContent) => make("li", { textContent })));
  find("#toast details").hidden = !notes.length;
  if (error) offer([...waiting, ...chosen], error);
}

function startSealing() {
  onClick("[data-choose]", (button) => find(`#${button.dataset.choose}`).click());
  for (const input of all("#photos, #folder")) {
    input.addEventListener("change", () => {
      const files = [...input.files];
      if (files.length) choose(files.map(listed), files[0].webkitRelativePath.split("/")[0] || undefined);
      input.value = "";
    });
  }
  find("#seal").addEventListener("input", explainForm);
  find("#add").addEventListener("close", ({ target }) => { if (!target.open) chosen = []; });
  // The browser asks the user, who would lose the photos that wait.
  addEventListener("beforeunload", (event) => { if (isSealing()) event.preventDefault(); });
  // A picture of this page that is dragged by mistake is no new photo.
  addEventListener("dragstart", (event) => { if (event.target.closest?.(".gallery, #picture")) event.preventDefault(); });
  addEventListener("dragover", (event) => {
    // Text can be dragged, too, into a field.
    if (!event.dataTransfer.types.includes("Files")) return;
    // Otherwise, the browser would show the photo in place of this page.
    event.preventDefault();
    find("#drop").hidden = false;
  });
  addEventListener("dragleave", (event) => { if (!event.relatedTarget) find("#drop").hidden = true; });
  addEventListener("drop", async (event) => {
    find("#drop").hidden = true;
    const { files, items } = event.dataTransfer;
    if (!files.length) return;
    event.preventDefault();
    const entries = [...items].map((item) => item.webkitGetAsEntry()).filter(Boolean);
    if (!entries.some((entry) => entry.isDirectory)) return choose([...files].map(listed));
    choose((await Promise.all(entries.map(filesIn))).flat(), entries.length === 1 ? entries[0].name : undefined);
  });
}
