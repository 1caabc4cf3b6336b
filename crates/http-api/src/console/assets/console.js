// What every page has besides its HTML: `/` to search, buttons that copy, local times, and refreshing. Pages work without it.

const REFRESH_MS = 5000;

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

// A button with data-copy copies the `pre` next to it.
document.addEventListener("click", async (event) => {
  const button = event.target.closest("[data-copy]");
  const source = button?.closest(".command, dd, .card").querySelector("pre");
  if (!source) return;
  try {
    await navigator.clipboard.writeText(source.textContent);
    button.textContent = "Copied";
  } catch {
    // Pages without TLS have no clipboard.
    getSelection().selectAllChildren(source);
    button.textContent = "Selected";
  }
  setTimeout(() => (button.textContent = "Copy"), 2000);
});

// Times arrive in UTC. They are shown in the browser's time zone, unless the visitor has chosen UTC.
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

// Nothing is replaced under somebody's hands.
function isInUse(main) {
  const hasFocus = main !== document.activeElement && main.contains(document.activeElement);
  const isEdited = [...main.querySelectorAll("input[type=search]")].some((it) => it.value !== it.defaultValue);
  const isScrolled = [...main.querySelectorAll(".scrolls")].some((it) => it.scrollLeft > 0);
  return hasFocus || isEdited || isScrolled || !getSelection().isCollapsed || main.querySelector(":active") !== null;
}

async function refresh(main) {
  const response = await fetch(location.href);
  const fresh = new DOMParser().parseFromString(await response.text(), "text/html").querySelector("main[data-live]");
  if (!fresh) throw new Error("not this page any more");
  showTimes(fresh);
  if (fresh.innerHTML !== main.innerHTML && !isInUse(main)) main.replaceChildren(...fresh.childNodes);
}

const live = document.querySelector("main[data-live]");
while (live) {
  await new Promise((resume) => setTimeout(resume, REFRESH_MS));
  if (document.hidden || isInUse(live)) continue;
  await refresh(live).then(
    () => live.classList.remove("stale"),
    () => live.classList.add("stale"),
  );
}
