// The geometry of the map: the visible part, groups of regions, and label positions. Nothing here uses the DOM.
// A marker is a circle { x, y, r } and a box is { x, y, width, height }, both in pixels.

const GROUP_DISTANCE = 27;
const MARKER_GAP = 2;
const LABEL_GAP = 2;
// The distances from its marker at which a label is tried. A label at a distance above 0 gets a leader line.
const LABEL_DISTANCES = [0, 14, 28, 44, 62, 84, 110];
const DIRECTIONS = [[1, 0], [-1, 0], [0, -1], [0, 1], [1, -1], [1, 1], [-1, -1], [-1, 1]];
// The width of the closest view, in tenths of a degree. The coastlines are too coarse for a closer one.
const VIEW_WIDTH_MIN = 250;

const distance = (a, b) => Math.hypot(a.x - b.x, a.y - b.y);
const clamp = (value, low, high) => Math.max(low, Math.min(high, value));
const mean = (points, axis) => points.reduce((sum, point) => sum + point[axis], 0) / points.length;
const boxAround = ({ x, y, r }) => ({ x: x - r, y: y - r, width: 2 * r, height: 2 * r });
const nearestPoint = (box, { x, y }) => ({ x: clamp(x, box.x, box.x + box.width), y: clamp(y, box.y, box.y + box.height) });
const overlaps = (a, b) =>
  a.x < b.x + b.width + LABEL_GAP && b.x < a.x + a.width + LABEL_GAP &&
  a.y < b.y + b.height + LABEL_GAP && b.y < a.y + a.height + LABEL_GAP;

export const isInside = ({ x, y, width = 0, height = 0 }, size) =>
  x >= 0 && y >= 0 && x + width <= size.width && y + height <= size.height;

// Returns the box, in map coordinates, that shows all `points` at least `margin` pixels from the edges.
export function fitView(points, size, margin) {
  const [across, down] = ["x", "y"].map((axis) => {
    const values = points.map((point) => point[axis]);
    const low = Math.min(...values), high = Math.max(...values);
    return { centre: (low + high) / 2, length: high - low };
  });
  const perPixel = Math.max(
    across.length / (size.width - 2 * margin), down.length / (size.height - 2 * margin), VIEW_WIDTH_MIN / size.width);
  const width = size.width * perPixel, height = size.height * perPixel;
  return { x: across.centre - width / 2, y: down.centre - height / 2, width, height };
}

// Returns one marker for each set of neighbouring regions.
export function groupNeighbours(regions) {
  const groups = [];
  for (const region of regions) {
    const group = groups.find(([first]) => distance(first, region) < GROUP_DISTANCE);
    if (group) group.push(region); else groups.push([region]);
  }
  return groups.map((members) => ({ x: mean(members, "x"), y: mean(members, "y"), members }));
}

// Moves each marker along a spiral to the nearest position at which it covers no earlier marker.
export function separate(markers, size) {
  const placed = [];
  for (const marker of markers) {
    const isFree = (at) => isInside(boxAround(at), size) &&
      placed.every((other) => distance(at, other) >= at.r + other.r + MARKER_GAP);
    for (let step = 0; step < 4000; step++) {
      const radius = 2 * Math.sqrt(step), angle = 2.4 * step;
      const at = { x: marker.x + radius * Math.cos(angle), y: marker.y + radius * Math.sin(angle), r: marker.r };
      if (!isFree(at)) continue;
      Object.assign(marker, at);
      break;
    }
    placed.push(marker);
  }
}

// Returns small boxes that cover the line from the edge of `marker` to `end`.
function lineBoxes(marker, end) {
  const length = distance(marker, end), boxes = [];
  for (let along = marker.r; along < length; along += 4) {
    const part = along / length;
    boxes.push(boxAround({ x: marker.x + (end.x - marker.x) * part, y: marker.y + (end.y - marker.y) * part, r: 0 }));
  }
  return boxes;
}

// Assigns positions to labels, so that no label covers a marker, another label or a leader line.
export class LabelSpace {
  // `origins` are the starts of arcs, which labels avoid if possible.
  constructor(markers, origins, size) {
    Object.assign(this, { markers, origins, size, labels: [], obstacles: markers.map(boxAround) });
  }

  // Reserves a box near `marker`. Returns the box, its side (-1, 0 or 1) and the end of its leader line if it needs
  // one. Returns undefined if there is no room. A label that `isAdjacent` gets no leader line.
  reserve(marker, width, height, isAdjacent = false) {
    const others = this.markers.filter((other) => other !== marker);
    let best;
    for (const extra of isAdjacent ? [0] : LABEL_DISTANCES) {
      for (const [side, level] of DIRECTIONS) {
        const offset = marker.r + LABEL_GAP + 2 + extra / Math.hypot(side, level);
        const x = marker.x + side * offset + (side - 1) * width / 2;
        const box = { x, y: marker.y + level * offset + (level - 1) * height / 2, width, height };
        if (!isInside(box, this.size) || this.obstacles.some((other) => overlaps(box, other))) continue;
        // A label without a line would be read as the name of the nearest marker.
        const gap = (other) => distance(other, nearestPoint(box, other)) - other.r;
        if (!extra && others.some((other) => gap(other) < gap(marker) + 3)) continue;
        const leader = extra ? nearestPoint(box, marker) : undefined;
        const line = leader ? lineBoxes(marker, leader) : [];
        if (line.some((part) => this.labels.some((label) => overlaps(part, label)))) continue;
        const crossed = others.filter((other) => line.some((part) => distance(part, other) < other.r + 1));
        const covered = this.origins.filter((origin) => overlaps(box, boxAround({ ...origin, r: 2 })));
        const cost = extra + 50 * crossed.length + 20 * covered.length;
        if (!best || cost < best.cost) best = { box, side, leader, line, cost };
      }
      if (best?.cost <= extra) break;
    }
    if (!best) return undefined;
    this.labels.push(best.box);
    this.obstacles.push(best.box, ...best.line);
    return best;
  }
}
