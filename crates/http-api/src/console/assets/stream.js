// Ends a page that is still arriving: by its button, or when its tab is hidden. A browser has only six connections.

function stop() {
  const stream = document.querySelector(".stream");
  if (!stream || stream.querySelector(".ended, .stopped")) return;
  window.stop();
  // They were waiting for the end of the page.
  for (const script of document.head.querySelectorAll("script")) import(script.src);
  const notice = Object.assign(document.createElement("p"), { className: "notice stopped", textContent: "Stopped." });
  notice.setAttribute("role", "status");
  stream.append(notice);
}

document.documentElement.classList.add("stoppable");
document.addEventListener("click", (event) => event.target.closest("[data-stop]") && stop());
document.addEventListener("keydown", (event) => event.key === "Escape" && stop());
document.addEventListener("visibilitychange", () => document.hidden && !document.querySelector("[data-changing]") && stop());
