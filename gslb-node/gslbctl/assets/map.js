// Draws the overview's map from the regions and flows in #plain-map, with groups, labels and closer views.
// The URL parameter `map` selects the view: `World`, the name of an area, or a list of region IDs. Without the
// parameter, the view fits all regions and their main clients.
import { LabelSpace, fitView, groupNeighbours, isInside, separate } from "/map-layout.js";

// The corners of the world view, in map coordinates.
const WORLD = [{ x: 530, y: 230 }, { x: 3550, y: 1380 }];
// A filter that matches more regions than this adds no labels.
const MATCHES_LABELLED_MAX = 8;
// An area gets its own view if it has at least this many regions.
const AREA_REGIONS_MIN = 3;
const GROUP_NAMES_MAX = 6;
// A larger group of healthy regions shows only their number.
const CALM_NAMES_MAX = 2;
const RADIUS = { problem: 9, group: 10, healthy: 4.5 };

const plain = document.getElementById("plain-map"), map = document.getElementById("map");
const views = document.getElementById("views");
const ruler = document.createElement("canvas").getContext("2d");
// The IDs of the regions under the pointer or the keyboard focus, joined by commas.
let pointed = "";
// The positions of the main clients. They are read only once, so that the map does not move with the traffic.
let clients = [];

function svg(name, attributes, ...children) {
  const element = document.createElementNS(map.namespaceURI, name);
  for (const [key, value] of Object.entries(attributes)) element.setAttribute(key, value);
  element.append(...children);
  return element;
}

const point = (element, x, y) => ({ x: Number(element.getAttribute(x)), y: Number(element.getAttribute(y)) });
const ids = (marker) => marker.members.map((region) => region.id);

// Returns the regions, starting with those of the problem list in its order.
function readRegions() {
  const worstFirst = [...document.querySelectorAll("#problems [data-region]")].map((item) => item.dataset.region);
  const rank = ({ id, isProblem }) => worstFirst.includes(id) ? worstFirst.indexOf(id) : worstFirst.length + !isProblem;
  return [...plain.querySelectorAll("#spots a")].map((link) => ({
    ...link.dataset,
    ...point(link.querySelector("use"), "x", "y"),
    isProblem: "problem" in link.dataset,
    isMatch: "match" in link.dataset,
    symbol: link.querySelector("use").getAttribute("href"),
    href: link.getAttribute("href"),
  })).sort((a, b) => rank(a) - rank(b));
}

// Returns the box, in map coordinates, that the view `name` shows.
function viewBox(name, regions, size) {
  const world = fitView([...WORLD, ...regions], size, 12);
  if (name === "World") return world;
  const chosen = regions.filter((region) => region.area === name || name.split(",").includes(region.id));
  const fitted = fitView(chosen.length ? chosen : [...regions, ...clients], size, size.height / 8);
  return fitted.width < world.width ? fitted : world;
}

function drawViews(regions, current) {
  const areas = [...new Set(regions.map((region) => region.area))].sort()
    .filter((area) => regions.filter((region) => region.area === area).length >= AREA_REGIONS_MIN);
  const next = views.cloneNode();
  next.hidden = !regions.length;
  for (const view of ["", ...areas, "World"]) {
    const link = Object.assign(document.createElement("a"), { textContent: view || "Regions and clients" });
    link.href = withParameter(location.href, "map", view);
    link.dataset.view = view;
    if (view === current) link.setAttribute("aria-current", "true");
    next.append(link);
  }
  become(views, next);
}

function drawFlow(link, toPixels, markers, size) {
  const line = link.querySelector("line"), { kind, to: region } = link.dataset;
  const from = toPixels(point(line, "x1", "y1"));
  const marker = markers.find((marker) => ids(marker).includes(region));
  if (!marker && !isInside(from, size)) return [];
  const to = marker ?? toPixels(point(line, "x2", "y2"));
  const bend = 0.22 * Math.hypot(to.x - from.x, to.y - from.y);
  const d = `M${from.x},${from.y}Q${(from.x + to.x) / 2},${(from.y + to.y) / 2 - bend} ${to.x},${to.y}`;
  return svg("a", { href: link.getAttribute("href"), "aria-label": link.textContent },
    svg("title", {}, link.textContent),
    svg("path", { class: `arc ${kind}`, "stroke-width": line.getAttribute("stroke-width"), d }),
    svg("circle", { class: "hit", cx: from.x, cy: from.y, r: 10 }),
    svg("circle", { class: `from ${kind}`, cx: from.x, cy: from.y, r: 2.2 }));
}

function drawMarker(marker) {
  const { x, y, r, members } = marker, [first] = members, list = ids(marker).join();
  const circle = (name, radius) => svg("circle", { class: name, cx: x, cy: y, r: radius });
  const common = { id: `marker-${list}`, "data-region": list };
  if (members.length > 1) {
    const label = `${members.length} regions are up: ${ids(marker).join(", ")}`;
    return svg("a", { ...common, href: withParameter(location.href, "map", list), "data-view": list, "aria-label": label },
      circle("marker group", r), svg("text", { class: "count", x, y }, members.length));
  }
  const half = first.tone === "up" ? r * 4 / 3 : r - 1;
  return svg("a", { ...common, href: first.href, "aria-label": `${first.id} is ${first.words}` },
    circle("hit", r + 2), circle("marker", r),
    svg("use", { class: `m-${first.tone}`, href: first.symbol, x: x - half, y: y - half, width: 2 * half, height: 2 * half }));
}

// Returns the two lines of the label for a region or a group.
function describe(members) {
  if (members.length > 1) {
    const names = members.slice(0, GROUP_NAMES_MAX).map((region) => region.id).join(" ");
    return [`${members.length} regions up`, members.length > GROUP_NAMES_MAX ? `${names} …` : names];
  }
  return [members[0].id, members[0].words];
}

// Draws a label. Omits the second line if there is no room for it, and then the whole label.
function drawLabel(marker, members, space, font) {
  const [name, detail] = describe(members), lineHeight = Math.ceil(1.25 * font.size);
  const measure = (text, index) => {
    ruler.font = `${index ? 400 : 600} ${font.size}px ${font.family}`;
    return ruler.measureText(text).width + 2;
  };
  for (const lines of [[name, detail], [name]]) {
    const found = space.reserve(marker, Math.max(...lines.map(measure)), lineHeight * lines.length);
    if (!found) continue;
    const { box, side, leader } = found;
    const texts = lines.map((line, index) => svg("text", {
      class: index ? `t-${members[0].tone}` : "name",
      x: box.x + (1 - side) * box.width / 2,
      y: box.y + (index + 0.5) * lineHeight,
    }, line));
    const label = svg("g", { class: "map-label", "text-anchor": ["end", "middle", "start"][side + 1] }, ...texts);
    return leader ? [svg("path", { class: "leader", d: `M${marker.x},${marker.y}L${leader.x},${leader.y}` }), label] : label;
  }
  return [];
}

// Draws the names of healthy regions, if there is room beside their marker.
function drawCalmLabel(marker, space, font) {
  const text = ids(marker).join(" ");
  ruler.font = `${font.size}px ${font.family}`;
  const found = marker.members.length <= CALM_NAMES_MAX
    && space.reserve(marker, ruler.measureText(text).width + 2, Math.ceil(1.25 * font.size), true);
  if (!found) return [];
  const { x, y, width, height } = found.box;
  return svg("text", { class: "map-label calm", "text-anchor": "middle", x: x + width / 2, y: y + height / 2 }, text);
}

// Draws the labels in the order of their importance, so that pointing moves no label of a problem.
function drawLabels(markers, origins, size) {
  const style = getComputedStyle(map), font = { size: parseFloat(style.fontSize), family: style.fontFamily };
  const space = new LabelSpace(markers, origins, size);
  const labels = markers.filter((marker) => marker.hasLabel).flatMap((marker) => drawLabel(marker, marker.members, space, font));
  const isPointed = (region) => pointed.split(",").includes(region.id);
  const target = markers.find((marker) => marker.members.some(isPointed));
  const ofTarget = !target ? [] : [
    svg("circle", { class: "pointed", cx: target.x, cy: target.y, r: target.r + 2 }),
    target.hasLabel ? [] : drawLabel(target, target.members.filter(isPointed), space, font)].flat();
  const calm = markers.filter((marker) => !marker.hasLabel && marker !== target);
  return labels.concat(ofTarget, calm.flatMap((marker) => drawCalmLabel(marker, space, font)));
}

// Returns the markers for the visible regions. The `opened` regions are never grouped, even if they share a location.
function arrange(regions, opened, size) {
  const labelsMatches = regions.filter((region) => region.isMatch).length <= MATCHES_LABELLED_MAX;
  const hasLabel = (region) => region.isProblem || (region.isMatch && labelsMatches) || opened.includes(region.id);
  const isAlone = (region) => hasLabel(region) || region.tone !== "up";
  const visible = regions.filter((region) => isInside(region, size));
  const markers = [
    ...visible.filter(isAlone).map((region) => ({ x: region.x, y: region.y, members: [region], hasLabel: hasLabel(region) })),
    ...groupNeighbours(visible.filter((region) => !isAlone(region))),
  ];
  for (const marker of markers) {
    marker.r = RADIUS[marker.members.length > 1 ? "group" : marker.members[0].isProblem ? "problem" : "healthy"];
  }
  separate(markers, size);
  return markers;
}

function draw() {
  const regions = readRegions(), current = new URLSearchParams(location.search).get("map") ?? "";
  drawViews(regions, current);
  map.toggleAttribute("hidden", !regions.length);
  const size = map.getBoundingClientRect();
  if (!size.width) return;
  if (!clients.length) clients = Array.from(plain.querySelector("#main-clients").points, ({ x, y }) => ({ x, y }));
  const view = viewBox(current, regions, size);
  const scale = size.width / view.width;
  const toPixels = (at) => ({ ...at, x: (at.x - view.x) * scale, y: (at.y - view.y) * scale });
  const markers = arrange(regions.map(toPixels), current.split(","), size);
  const origins = [...plain.querySelectorAll("line")].map((line) => toPixels(point(line, "x1", "y1")));
  const next = map.cloneNode();
  next.append(
    svg("use", { class: "land", href: "/land.svg#land", transform: `scale(${scale}) translate(${-view.x} ${-view.y})` }),
    svg("g", {}, ...[...plain.querySelectorAll("#flows a")].flatMap((link) => drawFlow(link, toPixels, markers, size))),
    svg("g", { class: "labels", "aria-hidden": "true" }, ...drawLabels(markers, origins, size)),
    svg("g", {}, ...markers.map(drawMarker)));
  become(map, next);
}

for (const type of ["pointerover", "focusin"]) {
  document.addEventListener(type, (event) => {
    const target = event.target.closest("[data-region]")?.dataset.region ?? "";
    if (target === pointed) return;
    pointed = target;
    draw();
  });
}
document.addEventListener("click", (event) => {
  const link = event.target.closest("[data-view]");
  if (!link || event.ctrlKey || event.metaKey || event.shiftKey) return;
  event.preventDefault();
  history.pushState(null, "", link.getAttribute("href"));
  pointed = "";
  draw();
  // The group that had the focus no longer exists.
  if (!link.isConnected) views.firstChild.focus({ preventScroll: true });
});
document.addEventListener("page-updated", draw);
window.addEventListener("popstate", draw);
window.addEventListener("resize", draw);
draw();
