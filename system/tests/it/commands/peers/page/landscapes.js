// Paints landscapes, so that pictures of the page need no photos of anybody.

/** A JPEG that differs for each seed. */
window.landscape = (seed, width) => {
  let state = (seed + 7) * 2654435761;
  const random = () => (state = (Math.imul(state, 1664525) + 1013904223) >>> 0) / 2 ** 32;
  // The sky above, the sky at the horizon, the far hills, and the near ones.
  const moods = [
    ["#2f7fd1", "#d8eefb", [140, 175, 205], [24, 72, 60]],
    ["#3b2d6b", "#ff9e66", [190, 105, 120], [36, 24, 58]],
    ["#69b7e8", "#fdf5d9", [160, 195, 150], [58, 110, 42]],
    ["#0b1636", "#4a6fa5", [58, 82, 130], [8, 14, 32]],
    ["#e98a5b", "#ffe7b0", [226, 160, 104], [128, 58, 34]],
    ["#8fb4cf", "#f3f6f8", [205, 218, 230], [62, 88, 112]],
    ["#1b8fa8", "#d5f5ec", [110, 180, 180], [14, 70, 84]],
  ];
  const [above, horizon, far, near] = moods[(seed * 3 + (seed >> 3)) % moods.length];
  const canvas = Object.assign(document.createElement("canvas"), { width, height: width * 0.75 });
  const paint = canvas.getContext("2d", { willReadFrequently: true });
  paint.scale(width / 400, width / 400);
  const fill = (style, stops) => {
    stops.forEach((colour, at) => style.addColorStop([0, stops.length > 2 ? 0.12 : 1, 0.15, 1][at], colour));
    paint.fillStyle = style;
    paint.fillRect(0, 0, 400, 300);
  };
  fill(paint.createLinearGradient(0, 0, 0, 170), [above, horizon]);
  const [x, y] = [90 + 220 * random(), 45 + 70 * random()];
  fill(paint.createRadialGradient(x, y, 0, x, y, 120), ["#fffdf0", "#fffdf0", "#fff3cf66", "#fff3cf00"]);
  const [hasLake, roughness] = [random() < 0.45, 30 + 90 * random()];
  for (let layer = 0; layer < 4; layer++) {
    let ridge = [0, 1, 2].map(() => 130 + layer * (hasLake ? 20 : 36) + (random() - 0.5) * roughness * 0.6);
    for (let step = roughness * 0.6; ridge.length < 100; step *= 0.52) {
      ridge = ridge.flatMap((y, at) => (at ? [(ridge[at - 1] + y) / 2 + (random() - 0.5) * step, y] : [y]));
    }
    paint.fillStyle = `rgb(${far.map((part, at) => part + ((near[at] - part) * layer) / 3)})`;
    paint.beginPath();
    [[0, 300], ...ridge.map((y, at) => [(400 * at) / (ridge.length - 1), y]), [400, 300]].forEach((to) => paint.lineTo(...to));
    paint.fill();
  }
  if (hasLake) {
    paint.globalAlpha = 0.75;
    paint.setTransform(1, 0, 0, -0.5, 0, canvas.height);
    paint.drawImage(canvas, 0, canvas.height * 0.2, width, canvas.height * 0.5, 0, 0, width, canvas.height * 0.6);
  }
  return new Promise((done) => canvas.toBlob(done, "image/jpeg", 0.85));
};

const painted = new Map();

/** Files as a camera names them. */
window.cameraRoll = async (first, count, width) => {
  const files = [];
  for (let number = first; number < first + count; number++) {
    const key = `${number % 61} ${width}`;
    if (!painted.has(key)) painted.set(key, await landscape(number % 61, width));
    files.push(new File([painted.get(key)], `IMG_${1000 + number}.jpg`, { type: "image/jpeg" }));
  }
  return files;
};

/** Drops files on the page. Returns whether it takes them. */
window.drop = (files) => {
  const dataTransfer = new DataTransfer();
  for (const file of files) dataTransfer.items.add(file);
  const drag = (kind) => document.body.dispatchEvent(new DragEvent(kind, { dataTransfer, bubbles: true, cancelable: true }));
  return !drag("dragover") && !drag("drop");
};
