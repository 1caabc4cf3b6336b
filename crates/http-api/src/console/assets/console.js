// What every page has besides its HTML: `/` to search, buttons that copy, local times, forms that are sent once, and
// refreshing. Pages work without it.

const REFRESH_MS = 5000;
const REFRESH_TIMEOUT_MS = 10_000;

document.documentElement.classList.add("scripted");

document.addEventListener("keydown", (event) => {
  const isTyping = event.target.closest("input:not([type=checkbox]), textarea, select");
  if (event.key !== "/" || isTyping || event.ctrlKey || event.metaKey || event.altKey) return;
  const field = document.querySelector("main input[type=search]") ?? document.querySelector("input[type=search]");
  if (!field) return;
  event.preventDefault();
  field.focus();
  field.select();
});

// A button with data-copy copies the `pre` next to it. If that is cut or escaped, the button has the address of the real text.
async function textOf(button, shown) {
  if (!button.dataset.copy) return shown.textContent;
  const response = await fetch(button.dataset.copy);
  if (!response.ok || response.redirected) throw new Error("the record cannot be read");
  return response.text();
}

document.addEventListener("click", async (event) => {
  const button = event.target.closest("[data-copy]");
  const shown = button?.closest(".command, dd, .card").querySelector("pre");
  if (!shown) return;
  try {
    await navigator.clipboard.writeText(await textOf(button, shown));
    button.textContent = "Copied";
  } catch {
    // Pages without TLS have no clipboard.
    if (button.dataset.copy) location.assign(button.dataset.copy);
    else getSelection().selectAllChildren(shown);
    button.textContent = button.dataset.copy ? "Downloading" : "Selected";
  }
  setTimeout(() => (button.textContent = "Copy"), 2000);
});

// The brokers refuse a second confirmation, but their refusal would take the place of the result.
let sentAt = -Infinity;
document.addEventListener("submit", (event) => {
  if ((event.submitter?.formMethod || event.target.method) !== "post") return;
  if (performance.now() - sentAt < REFRESH_TIMEOUT_MS) event.preventDefault();
  else sentAt = performance.now();
});
addEventListener("pageshow", () => (sentAt = -Infinity));

document.addEventListener("click", (event) => {
  for (const menu of document.querySelectorAll(".menu[open]")) menu.open = menu.contains(event.target);
});

// Times arrive in UTC. They are shown and typed in the browser's time zone, unless the visitor has chosen UTC.
const ZONE_KEY = "ottla-time-zone";
const PRECISIONS = { minute: [11, 16], day: [5, 16], millisecond: [0, 23] };
let usesUtc = false;
try {
  usesUtc = localStorage.getItem(ZONE_KEY) === "UTC";
} catch {
  // The browser may forbid storage.
}

function showTimes(root) {
  for (const time of root.querySelectorAll("time[datetime]")) {
    const date = new Date(time.dateTime);
    if (!(date.getFullYear() < 9999)) continue;
    const shifted = new Date(date - (usesUtc ? 0 : date.getTimezoneOffset() * 60_000));
    time.textContent = shifted.toISOString().slice(...PRECISIONS[time.dataset.precision ?? "millisecond"]).replace("T", " ");
    time.title = time.dateTime;
  }
  const zone = usesUtc ? "UTC" : Intl.DateTimeFormat().resolvedOptions().timeZone;
  for (const button of root.querySelectorAll("[data-zone]")) button.textContent = `Time zone: ${zone}`;
}

showTimes(document);
document.addEventListener("records-added", () => showTimes(document));
document.addEventListener("click", (event) => {
  if (!event.target.closest("[data-zone]")) return;
  usesUtc = !usesUtc;
  showTimes(document);
  try {
    localStorage.setItem(ZONE_KEY, usesUtc ? "UTC" : "local");
  } catch {
    // The choice then holds for this page only.
  }
});

// The brokers read a time without a zone as UTC.
document.addEventListener("formdata", ({ target, formData }) => {
  for (const field of target.querySelectorAll("[data-time] input")) {
    const [, day, time = "00:00"] = /^@?(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::[\d.]+)?))?$/i.exec(field.value.trim()) ?? [];
    const minutes = -new Date(`${day}T${time}`).getTimezoneOffset();
    if (usesUtc || !minutes || field.value === field.defaultValue) continue;
    const offset = new Date(Math.abs(minutes) * 60_000).toISOString().slice(11, 16);
    formData.set(field.name, `${day} ${time}${minutes < 0 ? "-" : "+"}${offset}`);
  }
});

// Nothing is replaced under somebody's hands. The page then says that it is paused.
function isInUse(main) {
  const isEdited = (it) => (it.type === "checkbox" ? it.checked !== it.defaultChecked : it.value !== it.defaultValue);
  const isTyping = document.activeElement.matches("main :is(input, select)");
  return isTyping || [...main.querySelectorAll("input")].some(isEdited) || !getSelection().isCollapsed;
}

// It keeps the focus, what is unfolded, and how far tables are scrolled.
function replace(main, fresh) {
  const all = (selector) => [...main.querySelectorAll(selector)];
  const focusable = "a, button, summary, [tabindex]";
  const focused = all(focusable).indexOf(document.activeElement);
  const [unfolded, scrolled] = [all("details").map((it) => it.open), all(".scrolls").map((it) => it.scrollLeft)];
  main.replaceChildren(...fresh.childNodes);
  all("details").forEach((it, index) => (it.open = unfolded[index]));
  all(".scrolls").forEach((it, index) => (it.scrollLeft = scrolled[index]));
  all(focusable)[focused]?.focus({ preventScroll: true });
}

// Returns why the page is out of date, if it is.
async function refresh(main) {
  const response = await fetch(location.href, { signal: AbortSignal.timeout(REFRESH_TIMEOUT_MS) });
  const fresh = new DOMParser().parseFromString(await response.text(), "text/html").querySelector("main[data-live]");
  if (!fresh) return "failed";
  showTimes(fresh);
  if (fresh.innerHTML === main.innerHTML) return "";
  if (isInUse(main) || main.querySelector(":active")) return "paused";
  replace(main, fresh);
  return "";
}

const live = document.querySelector("main[data-live]");
let wake = () => {};
document.addEventListener("visibilitychange", () => wake());
while (live) {
  await new Promise((resume) => setTimeout((wake = resume), REFRESH_MS));
  live.dataset.stale = document.hidden ? "hidden" : await refresh(live).catch(() => "failed");
}
