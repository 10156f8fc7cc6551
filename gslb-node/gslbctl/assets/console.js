// Optional enhancements for the console: live updates, previews while a form is edited, copy buttons and keyboard
// shortcuts. All pages also work without JavaScript.
"use strict";

const parser = new DOMParser();
const lost = document.getElementById("lost");
const clock = (time) => new Date(time).toISOString().slice(11, 19) + " UTC";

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
  for (const figure of document.querySelectorAll("#figures dd:nth-of-type(1)")) figure.textContent = "?";
  document.title = `? ${text}`;
  document.getElementById("lost-why").textContent = why;
  document.getElementById("lost-since").textContent = clock(heard);
  const signIn = document.getElementById("sign-in");
  signIn.hidden = !link;
  signIn.querySelector("a").href = "/sign-in?next=" + encodeURIComponent(location.pathname + location.search);
}

async function look(address, within = 20000) {
  try {
    const answer = await fetch(address, { signal: AbortSignal.timeout(within) });
    if (new URL(answer.url).pathname === "/sign-in") return unknown("you are signed out", true);
    const page = parser.parseFromString(await answer.text(), "text/html");
    if (!answer.ok) return unknown(page.querySelector("h1")?.textContent || "no node answers");
    known();
    adopt(page);
  } catch {
    if (Date.now() - heard > LATE) unknown("this page has no connection");
  }
}

// The event stream sends an event every second while the cluster is reachable. If the events stop, the page polls
// instead, because a proxy may be buffering the stream.
const SILENT = 2000, LATE = 4000;
const form = document.querySelector("form[data-preview]");
const refresh = (within) => form ? preview(within) : look(location.href, within);
let events;
function follow() {
  events?.close();
  events = undefined;
  if (document.hidden) return;
  heard = Date.now();
  events = new EventSource("/live");
  events.addEventListener("alive", (event) => { if (known(event.data)) refresh(); });
  events.addEventListener("changed", (event) => { known(event.data); refresh(); });
  events.addEventListener("lost", (event) => unknown(event.data));
  events.onopen = () => refresh();
}
document.addEventListener("visibilitychange", follow);
follow();
let asking = false;
setInterval(async () => {
  if (document.hidden || asking || Date.now() - heard < SILENT) return;
  asking = true;
  await refresh(LATE - SILENT);
  if (events?.readyState === EventSource.CLOSED && lost.hidden) follow();
  asking = false;
}, 500);

// Preview the change while the user edits the form or moves the slider.
let waiting;
function preview(within) {
  const fields = new URLSearchParams(new FormData(form));
  const address = "/change?" + fields;
  history.replaceState(null, "", address);
  return look(address, within);
}
form?.addEventListener("input", (event) => {
  if (event.target.id === "weight") document.getElementById("weight-shown").value = event.target.value;
  clearTimeout(waiting);
  waiting = setTimeout(preview, 150);
});

document.addEventListener("click", async (event) => {
  const button = event.target.closest("[data-copy]");
  if (!button) return;
  await navigator.clipboard.writeText(button.parentElement.querySelector("code").textContent);
  button.textContent = "Copied";
  setTimeout(() => { button.textContent = "Copy"; }, 1500);
});

// Keyboard shortcuts: "g" and a letter opens a page, "/" goes to the search field, and "u" focuses the newest undo
// link. No shortcut changes the cluster by itself.
let before = "";
document.addEventListener("keydown", (event) => {
  if (event.target.matches("input, select, textarea") || event.ctrlKey || event.metaKey || event.altKey) return;
  if (before === "g") document.querySelector(`nav [data-key="${CSS.escape(event.key)}"]`)?.click();
  if (event.key === "u") document.querySelector("a.undo")?.focus();
  if (event.key === "/") {
    event.preventDefault();
    const field = document.getElementById("name");
    if (field) field.focus(); else location.href = "/explain";
  }
  before = event.key;
});
