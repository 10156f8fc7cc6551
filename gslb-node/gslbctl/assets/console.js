// Optional enhancements for the console: live updates, the filter and previews while the user types, copy buttons and
// keyboard shortcuts. All pages also work without JavaScript.
"use strict";

const parser = new DOMParser();
const lost = document.getElementById("lost");
const clock = (time) => new Date(time).toISOString().slice(11, 19) + " UTC";

// Returns the path and query of `address`, with one parameter replaced. An empty value removes the parameter.
function withParameter(address, name, value) {
  const url = new URL(address, location.href);
  if (value) url.searchParams.set(name, value); else url.searchParams.delete(name);
  return url.pathname + url.search + url.hash;
}

// Updates the DOM node `part` to match `other`. Reuses existing nodes where possible, to preserve focus and selection.
function become(part, other) {
  if (part.isEqualNode(other)) return;
  if (part.nodeName !== other.nodeName || part.id !== other.id) {
    part.replaceWith(document.adoptNode(other));
    return;
  }
  if (part.nodeType !== Node.ELEMENT_NODE) {
    part.nodeValue = other.nodeValue;
    return;
  }
  if (part.nodeName === "DETAILS") other.open = part.open;
  for (const { name } of [...part.attributes]) if (!other.hasAttribute(name)) part.removeAttribute(name);
  for (const { name, value } of other.attributes) if (part.getAttribute(name) !== value) part.setAttribute(name, value);
  // Match children by id, even if they have moved. First remove the children whose id no longer exists.
  const wanted = new Set([...other.children].map((child) => child.id).filter(Boolean));
  for (const child of [...part.children]) if (child.id && !wanted.has(child.id)) child.remove();
  let at = part.firstChild;
  for (const next of [...other.childNodes]) {
    const same = next.id && [...part.children].find((child) => child.id === next.id);
    if (same && same !== at) part.insertBefore(same, at);
    else if (!at || (next.id && !same) || (!next.id && at.id)) {
      part.insertBefore(document.adoptNode(next), at);
      continue;
    }
    const now = same || at;
    at = now.nextSibling;
    become(now, next);
  }
  while (at) {
    const next = at.nextSibling;
    at.remove();
    at = next;
  }
}

function adopt(next) {
  for (const part of document.querySelectorAll("[data-live]")) {
    const other = next.getElementById(part.id);
    if (other) become(part, other);
  }
  if (next.title) document.title = next.title;
  document.dispatchEvent(new Event("page-updated"));
}

// Time of the last contact with the cluster, in ms since the Unix epoch. A hidden tab sends no requests, so it does not
// update this time.
let heard = Date.now();

function known(time) {
  heard = Date.now();
  if (time) document.querySelector("#live time").textContent = time + " UTC";
  if (lost.hidden) return false;
  lost.hidden = true;
  document.body.classList.remove("stale");
  return true;
}

// Marks the page as stale. The headline shows the reason and the time of the last contact, and the figures and colours
// are removed.
function unknown(why, link) {
  if (!lost.hidden) return;
  lost.hidden = false;
  document.body.classList.add("stale");
  const text = `Unknown since ${clock(heard)}`;
  const headline = document.querySelector("#state[data-live] h1");
  if (headline) {
    const mark = headline.querySelector("svg.mark");
    mark?.setAttribute("class", "mark m-none");
    mark?.querySelector("use")?.setAttribute("href", "#s-lost");
    headline.replaceChildren(...(mark ? [mark] : []), `${text}: ${why}`);
  }
  for (const figure of document.querySelectorAll("#figures dd:nth-of-type(1), .load")) figure.textContent = "?";
  document.title = `? ${text}`;
  document.getElementById("lost-why").textContent = why;
  document.getElementById("lost-since").textContent = clock(heard);
  const signIn = document.getElementById("sign-in");
  signIn.hidden = !link;
  signIn.querySelector("a").href = "/sign-in?next=" + encodeURIComponent(location.pathname + location.search);
}

// The HTML that the console sent last, split as in delta.rs. The console sends only the differences from it.
let received = { version: "none", pieces: [] };

async function fetchChanges() {
  const address = location.href;
  try {
    const answer = await fetch(address, { headers: { "Page-Version": received.version }, signal: AbortSignal.timeout(TIMEOUT) });
    if (new URL(answer.url).pathname === "/sign-in") return unknown("you are signed out", true);
    if (!answer.ok) {
      const page = parser.parseFromString(await answer.text(), "text/html");
      return unknown(page.querySelector("h1")?.textContent || "no node answers");
    }
    const { version, edits } = await answer.json();
    const html = edits.flatMap((edit) => Array.isArray(edit) ? received.pieces.slice(edit[0], edit[0] + edit[1]) : edit).join("");
    received = { version, pieces: html.split(/(?<=>)/) };
    // The user has changed the filter or the form meanwhile.
    isOutdated ||= address !== location.href;
    if (address !== location.href) return;
    known();
    adopt(parser.parseFromString(html, "text/html"));
  } catch {
    if (Date.now() - heard > LATE) unknown("this page has no connection");
  }
}

// Updates the page. Requests run one at a time, because each response refers to the previous one.
let isUpdating = false, isOutdated = false;
async function update() {
  isOutdated = true;
  if (isUpdating) return;
  isUpdating = true;
  while (isOutdated) {
    isOutdated = false;
    await fetchChanges();
  }
  isUpdating = false;
}

// The event stream sends an event every second while the cluster is reachable. If the events stop, the page polls
// instead, because a proxy may be buffering the stream.
const SILENT = 2000, LATE = 4500, TIMEOUT = 20000, TYPING_PAUSE = 150;
const form = document.querySelector("form[data-preview]");
const refresh = () => {
  if (form) history.replaceState(null, "", "/change?" + new URLSearchParams(new FormData(form)));
  return update();
};
let events;
function follow() {
  events?.close();
  events = undefined;
  if (document.hidden) return;
  heard = Date.now();
  events = new EventSource("/live");
  events.addEventListener("alive", (event) => { if (known(event.data)) refresh(); });
  events.addEventListener("changed", (event) => { known(event.data); refresh(); });
  for (const name of ["busy", "lost"]) events.addEventListener(name, (event) => unknown(event.data));
  events.onopen = () => refresh();
}
document.addEventListener("visibilitychange", follow);
follow();
setInterval(async () => {
  if (document.hidden || Date.now() - heard < SILENT) return;
  if (Date.now() - heard > LATE) unknown("this page has no connection");
  if (isUpdating) return;
  await refresh();
  if (events?.readyState === EventSource.CLOSED && lost.hidden) follow();
}, 500);

// Preview the change while the user edits the form or moves the slider.
let waiting;
form?.addEventListener("input", (event) => {
  if (event.target.id === "weight") document.getElementById("weight-shown").value = event.target.value;
  clearTimeout(waiting);
  waiting = setTimeout(refresh, TYPING_PAUSE);
});

// Apply the filter while the user types. Links and forms outside the live parts must pass it on too.
const filter = document.getElementById("filter");
function applyFilter() {
  const text = filter.value.trim();
  history.replaceState(null, "", withParameter(location.href, "q", text));
  for (const [selector, name] of [["a[href^='/']", "href"], ["form[method=post]", "action"]]) {
    for (const element of document.querySelectorAll(selector)) {
      element.setAttribute(name, withParameter(element.getAttribute(name), "q", text));
    }
  }
  for (const field of document.querySelectorAll("[type=hidden][name=q]")) Object.assign(field, { value: text, disabled: !text });
  clearTimeout(waiting);
  waiting = setTimeout(refresh, TYPING_PAUSE);
}
filter.addEventListener("input", applyFilter);
filter.form.addEventListener("submit", (event) => event.preventDefault());
window.addEventListener("popstate", () => {
  filter.value = new URLSearchParams(location.search).get("q") ?? "";
  applyFilter();
});

document.addEventListener("click", async (event) => {
  const button = event.target.closest("[data-copy]");
  if (!button) return;
  await navigator.clipboard.writeText(button.parentElement.querySelector("code").textContent);
  button.textContent = "Copied";
  setTimeout(() => { button.textContent = "Copy"; }, 1500);
});

// Shows the rates and events of the chart's minute under the pointer.
const tooltip = Object.assign(document.createElement("div"), { id: "tooltip", hidden: true });
document.body.append(tooltip);
function showMinute(event) {
  const minute = event.target.closest(".minute")?.dataset;
  tooltip.hidden = !minute;
  if (!minute) return;
  const element = (tag, ...content) => { const it = document.createElement(tag); it.append(...content); return it; };
  const rates = minute.rates.split("|");
  const bands = [...document.querySelectorAll("[data-band]")].map((band, index) =>
    element("p", band.firstChild.cloneNode(), band.dataset.band, element("b", rates[index])));
  tooltip.replaceChildren(element("h3", `${minute.time} UTC`),
    ...(minute.rates ? bands.reverse() : [element("p", "Not recorded")]), element("p", minute.events ?? ""));
  const { offsetWidth: width, offsetHeight: height } = tooltip, GAP = 16;
  const left = event.clientX + GAP + width < innerWidth ? event.clientX + GAP : event.clientX - GAP - width;
  tooltip.style.left = `${Math.max(0, left)}px`;
  tooltip.style.top = `${Math.max(0, Math.min(event.clientY, innerHeight - height))}px`;
}
for (const type of ["pointermove", "pointerdown"]) document.addEventListener(type, showMinute);
document.addEventListener("scroll", () => { tooltip.hidden = true; });

// Keyboard shortcuts: "g" and a letter opens a page, "/" goes to the search field, "f" to the filter, and "u" to the
// newest undo link. No shortcut changes the cluster by itself.
let before = "";
document.addEventListener("keydown", (event) => {
  if (event.target.matches("input, select, textarea") || event.ctrlKey || event.metaKey || event.altKey) return;
  if (before === "g") document.querySelector(`nav [data-key="${CSS.escape(event.key)}"]`)?.click();
  if (event.key === "u") document.querySelector("a.undo")?.focus();
  if (event.key === "f") {
    event.preventDefault();
    filter.focus();
  }
  if (event.key === "/") {
    event.preventDefault();
    const field = document.getElementById("name");
    if (field) field.focus(); else location.href = withParameter("/explain", "q", filter.value.trim());
  }
  before = event.key;
});
