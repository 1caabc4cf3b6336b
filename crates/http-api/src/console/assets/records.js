// Follows a topic: repeats the page's search for the records that have arrived since, and puts them on top.

const INTERVAL_MS = 1500;
const RECORDS_MAX = 500;

const button = document.querySelector("[data-follow]");
const status = document.querySelector(".following");
const isFollowing = () => button.getAttribute("aria-pressed") === "true";

async function addNewRecords() {
  const response = await fetch(button.dataset.follow);
  const fresh = new DOMParser().parseFromString(await response.text(), "text/html");
  const next = fresh.querySelector("[data-follow]");
  if (!next || !fresh.querySelector(".stream .summary")) throw new Error("the search has failed");
  if (!isFollowing()) return;
  button.dataset.follow = next.dataset.follow;
  const records = [...fresh.querySelectorAll(".stream .record")];
  if (fresh.querySelector("a[rel=next]")) {
    records.push(Object.assign(document.createElement("p"), { className: "notice warning gap", textContent: "Records arrived too fast, so some are left out here." }));
  }
  if (records.length > 0) {
    if (!document.querySelector(".headings")) button.parentElement.after(fresh.querySelector(".headings"));
    document.querySelector(".headings").after(...records);
    // The summary and the link to older records describe the first search.
    document.querySelector(".stream .summary")?.remove();
    const surplus = [...document.querySelectorAll(".stream :is(.record, .gap)")].slice(RECORDS_MAX);
    if (surplus.length > 0) document.querySelector(".stream a[rel=next]")?.remove();
    surplus.forEach((it) => it.remove());
    document.dispatchEvent(new Event("records-added"));
  }
  status.textContent = fresh.querySelector(".stream [role=alert]")?.textContent ?? "New records appear at the top.";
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
