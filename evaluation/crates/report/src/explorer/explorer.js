// The interactive part of a report: panels over one time axis, which is zoomed for all of them together.
//
// What it draws stands in the element "explore-data"; `data.rs` says what that holds. Times are seconds since the load
// began. A column is the shortest time that has a count of its own.
"use strict";

(() => {
  const GUTTER = 62; // Left of each panel, for the labels of its axis, px.
  const FOOT = 20; // Below each panel, for the labels of the time axis, px.
  const LETTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"; // The rows of heat maps.
  const LEVELS = 6; // The colours of heat maps.

  const byId = (id) => document.getElementById(id);
  const data = JSON.parse(byId("explore-data").textContent);
  const end = data.columns * data.column_s;
  const operations = data.operations.map(unpacked);
  const OUTCOMES = [...(operations[0].lost.length > 0 ? ["lost"] : []), "ok", "failed", "unknown", "shed"];
  const area = byId("explore-panels");
  const cursor = byId("explore-cursor");
  const selection = byId("explore-selection");
  const view = { from: 0, to: end, at: null, operation: operations[0] };

  // ---- What there is of an operation -------------------------------------------------------------------------------

  function unpacked(packed) {
    const heat = packed.heat.split(",").map((column) =>
      [...column.matchAll(/([A-Za-z])(\d*)/g)].map(([, row, count]) => [LETTERS.indexOf(row), Number(count || 1)]));
    return { ...packed, heat };
  }

  /** How many operations a list of counts has from one column to another. */
  const sum = (counts, from, to) => counts.slice(from, to).reduce((all, count) => all + count, 0);

  /** The value of a quantile at a time, ms; undefined, where too few operations were answered. */
  const quantileAt = (line, at) => line?.values[Math.floor(at / line.width_s)] ?? undefined;

  // ---- Numbers as the rest of the report writes them ---------------------------------------------------------------

  const number = (value) => Math.round(value).toLocaleString("en-US");
  const plain = (value) => String(Number(value.toFixed(3)));

  function time(ms) {
    if (ms === undefined || ms === null) return "–";
    if (ms < 0.005) return "0 ms";
    if (ms < 0.995) return `${ms.toFixed(2)} ms`;
    if (ms < 9.95) return `${ms.toFixed(1)} ms`;
    return ms < 999.5 ? `${ms.toFixed(0)} ms` : `${(ms / 1000).toFixed(1)} s`;
  }

  /** The next of 1, 2, 5, 10, … that is not below a value. */
  function nice(value) {
    const decade = 10 ** Math.floor(Math.log10(value));
    return [1, 2, 5, 10].map((factor) => factor * decade).find((round) => round >= value * 0.999999);
  }

  // ---- From values to pixels ---------------------------------------------------------------------------------------

  const xOf = (at, width) => GUTTER + ((at - view.from) / (view.to - view.from)) * (width - GUTTER);
  const timeOf = (x, width) => view.from + ((x - GUTTER) / (width - GUTTER)) * (view.to - view.from);

  /** The columns in view, as many of them together as it takes to be seen. */
  function bars(width) {
    const first = Math.floor(view.from / data.column_s);
    const last = Math.min(data.columns, Math.ceil(view.to / data.column_s));
    const joined = Math.max(1, Math.ceil((last - first) / ((width - GUTTER) / 2)));
    const found = [];
    for (let from = first - (first % joined); from < last; from += joined) {
      const to = Math.min(from + joined, data.columns);
      const [left, right] = [from, to].map((column) => Math.max(GUTTER, xOf(column * data.column_s, width)));
      found.push({ from, to, seconds: (to - from) * data.column_s, left, right });
    }
    return found;
  }

  // ---- The panels --------------------------------------------------------------------------------------------------

  /** Each has its keys, which are names, colours and the value at a time, and draws itself into a canvas. */
  const panels = [
    {
      title: "Throughput (requests/s)",
      height: 150,
      keys: OUTCOMES.filter((name) => operations[0][name].length > 0).map((name) => ({
        name,
        colour: name,
        value: (at) => `${number(rateAt(view.operation[name], at))}/s`,
      })),
      draw: drawRates,
    },
    {
      title: "Latency heatmap",
      height: 180,
      keys: ["p50", "p99"].map((name) => ({
        name,
        colour: name,
        value: (at) => time(quantileAt(view.operation[name], at)),
      })),
      draw: drawLatency,
    },
    ...[
      ["CPU (% of one core)", "cpu", " %"],
      ["Memory", "memory", " MiB"],
      ["Replication lag (log entries)", "behind", ""],
    ]
      .filter(([, field]) => data.nodes.some((node) => node[field].some((value) => value > 0)))
      .map(([title, field, unit]) => ({
        title,
        height: 90,
        keys: data.nodes.map((node) => ({
          name: node.name,
          colour: `node-${node.colour}`,
          value: (at) => nodeAt(node, field, at, unit),
        })),
        draw: (canvas) => drawNodes(canvas, field, unit),
      })),
  ];

  function rateAt(counts, at) {
    return (counts[Math.floor(at / data.column_s)] ?? 0) / data.column_s;
  }

  /** What a node reported last, unless that is long ago. */
  function nodeAt(node, field, at, unit) {
    const place = node.at.findLastIndex((sample) => sample <= at);
    const known = place >= 0 && at - node.at[place] <= data.gap_s;
    return known ? `${number(node[field][place])}${unit}` : "–";
  }

  function drawRates(canvas) {
    const { pen, width } = canvas;
    const rates = bars(width).map((bar) => ({
      ...bar,
      parts: OUTCOMES.map((name) => sum(view.operation[name], bar.from, bar.to) / bar.seconds),
    }));
    const highest = Math.max(10, ...rates.map((bar) => bar.parts.reduce((all, part) => all + part, 0)));
    // Nothing is scheduled for one kind of operation, nor in a closed loop.
    const scheduled = (view.operation === operations[0] && Math.max(...data.scheduled.map(([, rate]) => rate))) || highest;
    // A burst after an outage is cut off, so that the rest can be read.
    const ceiling = Math.max(10, Math.min(highest, scheduled * 1.75), view.operation === operations[0] ? scheduled * 1.1 : 0);
    const y = linearAxis(canvas, ceiling, "/s");
    for (const bar of rates) {
      let below = 0;
      bar.parts.forEach((part, place) => {
        pen.fillStyle = colour(OUTCOMES[place]);
        pen.fillRect(bar.left, y(below + part), bar.right - bar.left, y(below) - y(below + part));
        below += part;
      });
    }
    if (view.operation === operations[0]) {
      pen.setLineDash([6, 4]);
      polyline(canvas, data.scheduled.map(([at, rate]) => [xOf(at, width), y(rate)]), "ink");
      pen.setLineDash([]);
    }
  }

  function drawLatency(canvas) {
    const { pen, width } = canvas;
    const used = view.operation.heat.flat().map(([row]) => row);
    if (used.length === 0) return;
    const low = used.reduce((a, b) => Math.min(a, b));
    const high = Math.max(used.reduce((a, b) => Math.max(a, b)) + 1, low + data.rows_a_decade);
    const bottom = canvas.height - FOOT;
    const yOfRow = (row) => bottom - ((row - low) / (high - low)) * (bottom - 16);
    const yOf = (ms) => yOfRow(Math.log10(ms / data.lowest_ms) * data.rows_a_decade);
    const merged = bars(width).map((bar) => {
      const rows = new Map();
      for (const [row, count] of view.operation.heat.slice(bar.from, bar.to).flat()) {
        rows.set(row, (rows.get(row) ?? 0) + count);
      }
      return { ...bar, rows };
    });
    const most = merged.reduce((all, { rows }) => Math.max(all, ...rows.values()), 2);
    for (const { rows, left, right } of merged) {
      for (const [row, count] of rows) {
        const level = Math.min(LEVELS - 1, Math.floor((Math.log(count) / Math.log(most)) * LEVELS));
        pen.fillStyle = colour(`heat-${level}`);
        pen.fillRect(left, yOfRow(row + 1), Math.max(1, right - left), yOfRow(row) - yOfRow(row + 1));
      }
    }
    for (let power = -2; power <= 5; power += 1) {
      const ms = 10 ** power;
      const y = yOf(ms);
      if (y > 8 && y <= bottom) gridLine(canvas, y, ms < 1 ? `${number(ms * 1000)} µs` : ms < 1000 ? `${ms} ms` : `${ms / 1000} s`);
    }
    for (const name of ["p50", "p99"]) {
      const line = view.operation[name];
      const points = (line?.values ?? []).map((ms, place) =>
        ms === null ? null : [xOf((place + 0.5) * line.width_s, width), yOf(ms)]);
      polyline(canvas, points, "paper", 4);
      polyline(canvas, points, name, 2);
    }
    colourScale(canvas, most);
  }

  /** The colours of a heat map, from one request in a cell to the most. */
  function colourScale({ pen, width }, most) {
    const label = `${number(most)} requests`;
    const right = width - pen.measureText(label).width - 8;
    const left = right - 12 * LEVELS;
    pen.fillStyle = colour("paper");
    pen.fillRect(left - 16, 0, width, 14);
    for (let level = 0; level < LEVELS; level += 1) {
      pen.fillStyle = colour(`heat-${level}`);
      pen.fillRect(left + 12 * level, 2, 12, 10);
    }
    pen.fillStyle = colour("label");
    pen.textAlign = "right";
    pen.fillText("1", left - 4, 11);
    pen.fillText(label, width - 4, 11);
  }

  function drawNodes(canvas, field, unit) {
    const inView = (node) => node[field].filter((_, place) => node.at[place] >= view.from && node.at[place] <= view.to);
    const highest = Math.max(1, ...data.nodes.flatMap(inView));
    const y = linearAxis(canvas, highest, unit);
    for (const node of data.nodes) {
      const points = [];
      node.at.forEach((at, place) => {
        if (at - (node.at[place - 1] ?? at) > data.gap_s) points.push(null);
        points.push([xOf(at, canvas.width), y(node[field][place])]);
      });
      polyline(canvas, points, `node-${node.colour}`, 2);
    }
  }

  // ---- Drawing -----------------------------------------------------------------------------------------------------

  const colour = (name) => styles.getPropertyValue(`--${name}`);
  let styles = getComputedStyle(document.documentElement);

  function gridLine({ pen, width }, y, label) {
    pen.fillStyle = colour("grid");
    pen.fillRect(GUTTER, Math.round(y), width - GUTTER, 1);
    pen.fillStyle = colour("label");
    pen.textAlign = "right";
    pen.fillText(label, GUTTER - 6, y + 4);
  }

  /** Grid lines from 0 up to a value; gives where values lie. */
  function linearAxis(canvas, highest, unit) {
    const bottom = canvas.height - FOOT;
    // Labels are whole numbers.
    const step = Math.max(1, nice(highest / 3));
    const ceiling = Math.ceil(highest / step) * step;
    const y = (value) => bottom - (Math.min(value, ceiling) / ceiling) * (bottom - 8);
    for (let value = 0; value <= ceiling; value += step) gridLine(canvas, y(value), `${number(value)}${unit}`);
    return y;
  }

  /** A line through points, within the panel; null interrupts it. */
  function polyline({ pen, width, height }, points, name, thickness = 1.5) {
    pen.save();
    pen.beginPath();
    pen.rect(GUTTER, 0, width - GUTTER, height - FOOT + 1);
    pen.clip();
    pen.beginPath();
    let drawing = false;
    for (const point of points) {
      if (point) pen[drawing ? "lineTo" : "moveTo"](...point);
      drawing = point !== null;
    }
    pen.strokeStyle = colour(name);
    pen.lineWidth = thickness;
    pen.stroke();
    pen.restore();
  }

  function timeAxis({ pen, width, height }) {
    const step = nice((view.to - view.from) / Math.max(2, (width - GUTTER) / 90));
    pen.textAlign = "center";
    for (let at = Math.ceil(view.from / step) * step; at <= view.to + step / 1e6; at += step) {
      const x = xOf(at, width);
      pen.fillStyle = colour("grid");
      pen.fillRect(Math.round(x), height - FOOT, 1, 5);
      pen.fillStyle = colour("label");
      if (x < width - 16) pen.fillText(`${plain(at)} s`, x, height - 4);
    }
  }

  /** Shades warm-ups and faults behind what a panel shows. */
  function shade({ pen, width, height }) {
    const band = (from, to, name, alpha) => {
      const [left, right] = [from, to ?? end].map((at) => Math.min(width, Math.max(GUTTER, xOf(at, width))));
      pen.globalAlpha = alpha;
      pen.fillStyle = colour(name);
      pen.fillRect(left, 0, right - left, height - FOOT);
      pen.globalAlpha = 1;
    };
    data.warmups.forEach(([from, to]) => band(from, to, "label", 0.12));
    data.faults.forEach(({ from, to }) => band(from, to, "fault", 0.12));
  }

  function draw() {
    styles = getComputedStyle(document.documentElement);
    for (const panel of panels) {
      const scale = window.devicePixelRatio || 1;
      const [width, height] = [panel.canvas.clientWidth, panel.height];
      panel.canvas.width = width * scale;
      panel.canvas.height = height * scale;
      const pen = panel.canvas.getContext("2d");
      pen.scale(scale, scale);
      pen.font = "11px DejaVu Sans, Verdana, sans-serif";
      const canvas = { pen, width, height };
      shade(canvas);
      panel.draw(canvas);
      timeAxis(canvas);
    }
    lane(byId("explore-faults"), data.faults);
    lane(byId("explore-anomalies"), data.anomalies);
    lane(byId("explore-commands"), data.commands);
    lane(byId("explore-leaders"), data.leaders);
    const [first, last] = [view.from, view.to].map((at) => Math.round(at / data.column_s));
    const counts = ["offered", ...OUTCOMES].map((name) => `${number(sum(view.operation[name], first, last))} ${name}`);
    byId("explore-range").textContent = `${plain(view.from)} to ${plain(view.to)} s: ${counts.join(", ")}`;
    point(view.at);
  }

  /** Moves what lasts from one time to another to where it belongs. The elements are in the page, in the same order. */
  function lane(element, entries) {
    const width = area.clientWidth;
    const ruler = document.createElement("canvas").getContext("2d");
    ruler.font = `12px ${getComputedStyle(element).fontFamily}`;
    const bars = entries.map(({ from, to }, place) => {
      const [left, right] = [from, to ?? end].map((at) => Math.max(GUTTER, xOf(at, width)));
      const isShown = (to ?? end) >= view.from && from <= view.to;
      return { child: element.children[place], place, left, right: Math.max(left + 12, right), isShown };
    });
    for (const { child, place, left, right, isShown } of bars) {
      // A label stands in its bar or beside it. Without room for all of it, only the tooltip has it.
      const length = ruler.measureText(child.textContent).width + 12;
      const isInside = left + length <= right;
      const start = isInside ? left : right;
      const covers = (other) =>
        other.isShown && (other.place > place || !isInside) && other.place !== place &&
        other.left < start + length && other.right >= start;
      const fits = start + length <= width && !bars.some(covers);
      child.classList.toggle("beside", fits && !isInside);
      Object.assign(child.style, {
        display: isShown ? "block" : "none",
        left: `${left}px`,
        width: `${right - left}px`,
        textIndent: `${fits && isInside ? 0 : right - left}px`,
      });
    }
  }

  // ---- What a person does ------------------------------------------------------------------------------------------

  /** Shows the values at a time, or none. */
  function point(at) {
    view.at = at === null ? null : Math.min(Math.max(at, view.from), view.to);
    cursor.hidden = at === null;
    if (at !== null) cursor.style.left = `${xOf(view.at, area.clientWidth)}px`;
    byId("explore-at").textContent = at === null ? "" : `at ${view.at.toFixed(2)} s`;
    for (const { keys } of panels) {
      for (const key of keys) key.element.textContent = at === null ? "" : key.value(view.at);
    }
  }

  function show(from, to) {
    // Ends lie between columns, so that each is either counted or not.
    const length = Math.min(data.columns, Math.max(5, Math.round((to - from) / data.column_s)));
    const middle = (from + to) / 2 / data.column_s;
    const first = Math.min(Math.max(0, Math.round(middle - length / 2)), data.columns - length);
    [view.from, view.to] = [first * data.column_s, (first + length) * data.column_s];
    draw();
  }

  function zoom(factor) {
    const middle = view.at ?? (view.from + view.to) / 2;
    show(middle - (middle - view.from) * factor, middle + (view.to - middle) * factor);
  }

  function move(part) {
    const by = (view.to - view.from) * part;
    const allowed = Math.min(Math.max(by, -view.from), end - view.to);
    show(view.from + allowed, view.to + allowed);
  }

  const ACTIONS = {
    in: () => zoom(0.5),
    out: () => zoom(2),
    earlier: () => move(-0.5),
    later: () => move(0.5),
    all: () => show(0, end),
  };
  const KEYS = { "+": "in", "-": "out", Home: "all", PageUp: "earlier", PageDown: "later" };

  function buildPanels() {
    for (const panel of panels) {
      const element = document.createElement("div");
      element.className = "panel";
      const title = document.createElement("h3");
      title.textContent = panel.title;
      const list = document.createElement("ul");
      for (const key of panel.keys) {
        const item = document.createElement("li");
        const swatch = document.createElement("i");
        swatch.style.background = `var(--${key.colour})`;
        key.element = document.createElement("b");
        item.append(swatch, `${key.name} `, key.element);
        list.append(item);
      }
      panel.canvas = document.createElement("canvas");
      panel.canvas.style.height = `${panel.height}px`;
      panel.canvas.setAttribute("aria-hidden", "true");
      element.append(title, list, panel.canvas);
      area.append(element);
    }
  }

  function listen() {
    let begun = null; // Where a selection began, px.
    const place = (event) => event.clientX - area.getBoundingClientRect().left;
    const at = (x) => Math.min(Math.max(timeOf(x, area.clientWidth), view.from), view.to);
    area.addEventListener("pointerdown", (event) => {
      if (event.target.tagName === "CANVAS" && event.button === 0) begun = place(event);
    });
    area.addEventListener("pointermove", (event) => {
      const x = place(event);
      point(at(x));
      selection.hidden = begun === null || Math.abs(x - begun) < 5;
      selection.style.left = `${Math.min(x, begun)}px`;
      selection.style.width = `${Math.abs(x - begun)}px`;
    });
    window.addEventListener("pointerup", (event) => {
      const [from, to] = [begun, place(event)].sort((a, b) => a - b);
      const selected = begun !== null && to - from >= 5;
      begun = null;
      selection.hidden = true;
      if (selected) show(at(from), at(to));
    });
    window.addEventListener("pointercancel", () => {
      begun = null;
      selection.hidden = true;
    });
    area.addEventListener("pointerleave", () => point(null));
    area.addEventListener("dblclick", ACTIONS.all);
    area.addEventListener("keydown", (event) => {
      const steps = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
      if (event.target !== area || event.ctrlKey || event.metaKey || !(steps || KEYS[event.key])) return;
      event.preventDefault();
      if (steps) point((view.at ?? view.from) + (steps * (view.to - view.from)) / 100);
      else ACTIONS[KEYS[event.key]]();
    });
    for (const button of document.querySelectorAll("#explore [data-action]")) {
      button.addEventListener("click", ACTIONS[button.dataset.action]);
    }
    byId("explore-operation").addEventListener("change", (event) => {
      view.operation = operations[event.target.selectedIndex];
      draw();
    });
    window.addEventListener("resize", draw);
    window.matchMedia("(prefers-color-scheme: dark)").addEventListener("change", draw);
    window.addEventListener("hashchange", unfold);
  }

  /** Opens whatever the target of a link is folded up in, and what is folded up in it. */
  function unfold() {
    const target = byId(decodeURIComponent(location.hash.slice(1)));
    if (!target) return;
    for (let outer = target; outer; outer = outer.parentElement) if (outer.tagName === "DETAILS") outer.open = true;
    for (const inner of target.querySelectorAll("details")) inner.open = true;
    target.scrollIntoView();
  }

  byId("explore").hidden = false;
  buildPanels();
  listen();
  draw();
  unfold();
})();
