// Follows a topic: repeats the page's search for the records that have arrived since, and puts them on top.

const INTERVAL_MS = 1500;
const TIMEOUT_MS = 60_000;
const RECORDS_MAX = 500;
// A page has 100 records.
const PAGES_MAX = RECORDS_MAX / 100;

const button = document.querySelector("[data-follow]");
const status = document.querySelector(".following");
const isFollowing = () => button.getAttribute("aria-pressed") === "true";
let [leftOut, isRecreated] = [0, false];

async function load(link) {
  const response = await fetch(link, { signal: AbortSignal.timeout(TIMEOUT_MS) });
  const page = new DOMParser().parseFromString(await response.text(), "text/html");
  if (!page.querySelector(".stream .summary")) throw new Error("the search has failed");
  return page;
}

async function addNewRecords() {
  const fresh = await load(button.dataset.follow);
  const next = fresh.querySelector("[data-follow]").dataset.follow;
  const records = [...fresh.querySelectorAll(".stream .record")];
  let last = fresh;
  for (let pages = 1; pages < PAGES_MAX && last.querySelector("a[rel=next]"); pages++) {
    last = await load(last.querySelector("a[rel=next]").getAttribute("href"));
    records.push(...last.querySelectorAll(".stream .record"));
  }
  if (!isFollowing()) return;
  button.dataset.follow = next;
  const unread = Number(last.querySelector(".stream .summary").dataset.unread);
  leftOut += unread;
  if (unread > 0) records.push(Object.assign(document.createElement("p"), { className: "notice warning gap", textContent: "Records are left out here." }));
  const recreated = fresh.querySelector(".gap");
  if (recreated) records.push(recreated);
  isRecreated ||= recreated !== null;
  if (records.length > 0) {
    if (!document.querySelector(".headings")) button.parentElement.after(fresh.querySelector(".headings") ?? Object.assign(document.createElement("div"), { className: "headings" }));
    document.querySelector(".headings").after(...records);
    // The summary and the link to older records describe the first search.
    document.querySelector(".stream .summary")?.remove();
    const surplus = [...document.querySelectorAll(".stream :is(.record, .gap)")].slice(RECORDS_MAX);
    if (surplus.length > 0) document.querySelector(".stream a[rel=next]")?.remove();
    surplus.forEach((it) => it.remove());
    document.dispatchEvent(new Event("records-added"));
  }
  const notes = [
    fresh.querySelector(".stream [role=alert]")?.textContent ?? "New records appear at the top.",
    leftOut > 0 && `Up to ${leftOut.toLocaleString("en")} records were left out, because they arrived too fast.`,
    isRecreated && "The topic was created again.",
  ];
  status.textContent = notes.filter(Boolean).join(" ");
}

button?.addEventListener("click", () => {
  button.setAttribute("aria-pressed", !isFollowing());
  status.textContent = isFollowing() ? "New records appear at the top." : "";
});

while (button) {
  await new Promise((resume) => setTimeout(resume, INTERVAL_MS));
  if (!isFollowing() || document.hidden) continue;
  await addNewRecords().catch(() => (status.textContent = "New records cannot be fetched. The page keeps trying."));
}
