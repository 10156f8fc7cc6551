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
  // A form keeps its ID, so that an update between two clicks does not make them two changes.
  if (part.isEqualNode(other) || (part.name === "form_id" && other.name === "form_id")) return;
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

// All times are in ms. A page is current for at most CURRENT_FOR after the request that confirmed it. Together with the
// age of the status that the console shares between pages, and the CHECK_INTERVAL, that stays below 5 s.
const UPDATE_INTERVAL = 1000, CURRENT_FOR = 4200, CHECK_INTERVAL = 200, TIMEOUT = 20000, TYPING_PAUSE = 150;

// The start of the last request that confirmed the content of this page, and the arrival of its response.
let confirmed = performance.timeOrigin, answered = Date.now();
// The reason why the last request failed, if it did.
let failure;
// Whether the headline and the figures have been replaced.
let isBlanked = false;

// Shows whether the page is current. A stale page is grey, and has a notice with the reason.
function showFreshness() {
  const isStale = Boolean(failure) || Date.now() - confirmed > CURRENT_FOR;
  lost.hidden = !isStale;
  document.body.classList.toggle("stale", isStale);
  if (!isStale) return;

  const why = failure?.why ?? "the node is slow, or this page has no connection";
  const heading = failure?.isGone ? `This no longer exists: ${why}` : `No data from the cluster: ${why}`;
  setText(document.getElementById("lost-why"), heading);
  setText(document.getElementById("lost-since"), clock(confirmed));
  const signIn = document.getElementById("sign-in");
  signIn.hidden = !failure?.isSignedOut;
  signIn.querySelector("a").href = "/sign-in?next=" + encodeURIComponent(location.pathname + location.search);

  // Late responses are still worth reading.
  if (failure || Date.now() - answered > CURRENT_FOR) blank(failure?.isGone ? "Removed" : "Unknown", why);
}

// A screen reader repeats a status whenever its text is set.
function setText(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

// Replaces the headline and the figures, which would otherwise be taken for the present state.
function blank(state, why) {
  if (isBlanked) return;
  isBlanked = true;
  const text = `${state} since ${clock(confirmed)}`;
  const headline = document.querySelector("#state[data-live] h1");
  if (headline) {
    const mark = headline.querySelector("svg.mark");
    mark?.setAttribute("class", "mark m-none");
    mark?.querySelector("use")?.setAttribute("href", "#s-lost");
    headline.replaceChildren(...(mark ? [mark] : []), `${text}: ${why}`);
  }
  for (const figure of document.querySelectorAll("#figures dd:nth-of-type(1), .load")) figure.textContent = "?";
  document.title = `? ${text}`;
}

// The HTML that the console sent last, split as in delta.rs. The console sends only the differences from it.
let received = { version: "none", pieces: [] };

// Requests this page. Returns the reason of a failure, or nothing if the page is confirmed or has another address now.
async function fetchChanges() {
  const address = location.href, requested = Date.now();
  const options = { headers: { "Page-Version": received.version }, redirect: "error", signal: AbortSignal.timeout(TIMEOUT) };
  const answer = await fetch(address, options);
  if (!answer.ok) {
    const page = parser.parseFromString(await answer.text(), "text/html");
    const why = page.querySelector("h1")?.textContent || "no node answers";
    return { why, isGone: answer.status === 404, isSignedOut: answer.status === 401 };
  }

  const hasChanged = answer.status !== 204;
  if (hasChanged) {
    const { version, edits } = await answer.json();
    const html = edits.flatMap((edit) => Array.isArray(edit) ? received.pieces.slice(edit[0], edit[0] + edit[1]) : edit).join("");
    received = { version, pieces: html.split(/(?<=>)/), isShown: false };
  }
  // The user has changed the filter or the form meanwhile.
  isOutdated ||= address !== location.href;
  if (address !== location.href) return;

  if (!received.isShown || isBlanked) {
    const next = parser.parseFromString(received.pieces.join(""), "text/html");
    adoptDefaults(next);
    adopt(next);
  }
  [received.isShown, isBlanked, confirmed, answered] = [true, false, requested, Date.now()];
}

// Updates the page. Requests run one at a time, because each response refers to the previous one.
let isUpdating = false, isOutdated = false;
async function update() {
  isOutdated = true;
  if (isUpdating) return;
  isUpdating = true;
  while (isOutdated) {
    isOutdated = false;
    failure = await fetchChanges().catch(() => ({ why: "this page has no connection" }));
    showFreshness();
  }
  isUpdating = false;
}

const form = document.querySelector("form[data-preview]");
const slider = document.getElementById("weight"), end = document.getElementById("weight_for");
// The fields that follow the present weight of the selected target, because the user has not chosen their values.
const following = new Set([slider, end].filter((field) => field && !field.hasAttribute("data-chosen")));

function refresh() {
  if (form) {
    const fields = new URLSearchParams(new FormData(form));
    fields.delete("form_id");
    for (const field of following) fields.delete(field.name);
    history.replaceState(null, "", "/change?" + fields);
  }
  return update();
}

// Copies the values that the console has filled in from the preview into the form, which sends only what it shows.
function adoptDefaults(next) {
  if (!slider) return;
  if (following.has(slider)) {
    const { max, value } = next.getElementById("weight");
    Object.assign(slider, { max, value });
    document.getElementById("weight-shown").value = value;
  }
  const { value, options } = next.getElementById("weight_for");
  // An emergency change must expire, even if the user has chosen "never".
  if (value !== end.value && (following.has(end) || !end.value)) {
    end.replaceChildren(...options);
    end.value = value;
  }
}

// A page holds no connection between its requests, because a browser allows only six for all windows of a site. A hidden
// page sends none.
function poll() {
  if (!document.hidden && !isUpdating) refresh();
}
setInterval(poll, UPDATE_INTERVAL);
setInterval(showFreshness, CHECK_INTERVAL);
document.addEventListener("visibilitychange", () => {
  showFreshness();
  poll();
});
setTimeout(poll);

// Preview the change while the user edits the form or moves the slider.
let waiting;
form?.addEventListener("input", (event) => {
  if (slider && ["region", "app", "pool"].includes(event.target.id)) following.add(slider);
  following.delete(event.target);
  if (event.target === slider) document.getElementById("weight-shown").value = slider.value;
  clearTimeout(waiting);
  waiting = setTimeout(refresh, TYPING_PAUSE);
});

// Apply the filter while the user types. Links and forms outside the live parts must pass it on too.
const filter = document.getElementById("filter");
function applyFilter() {
  const text = filter.value.trim();
  // Each list starts again on its first page.
  const firstPages = ["page", "pools", "settings"].reduce((url, name) => withParameter(url, name, ""), location.href);
  history.replaceState(null, "", withParameter(firstPages, "q", text));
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
