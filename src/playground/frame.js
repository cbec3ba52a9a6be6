// Shows the command's own HTML reports. A sandbox keeps them away from this page and its storage.
import { element } from "./dom.js";

const ONLY_REPLAY = `
  header, footer, .skip, main > :not(#replay), #replay > h2, .keys { display: none !important; }
  body { max-width: none; padding: 0 2px; }
  #replay { margin: 0; }`;

/** CSS that leaves one part of a report. */
export const PARTS = {
  whole: "body { max-width: none; padding: 12px 2px; }",
  replay: ONLY_REPLAY,
  cluster: `${ONLY_REPLAY} #player, .events, #phases { display: none; } .stage { display: block; margin: 0; }`,
};

const REPORT_HEIGHT = `<script>
  new ResizeObserver(([{ target }]) => parent.postMessage(target.offsetHeight, "*")).observe(document.documentElement);
</script>`;

addEventListener("message", ({ source, data }) => {
  const frame = [...document.querySelectorAll("iframe")].find((frame) => frame.contentWindow === source);
  if (frame && Number.isFinite(data) && data > 0) frame.style.height = `${data + 2}px`;
});

/** Replaces the contents of `parent` with a report, once that has loaded. `at` is the replay's time, in seconds. */
export function showReport(parent, html, { title, part = PARTS.whole, at }) {
  // A report's own content security policy may forbid the scripts that follow it.
  const measured = html.replace("<meta ", `${REPORT_HEIGHT}<meta `);
  const url = URL.createObjectURL(new Blob([measured, `<style>${part}</style>`], { type: "text/html" }));
  const frame = element("iframe", { title, className: "loading", sandbox: "allow-scripts" });
  frame.onload = () => {
    URL.revokeObjectURL(url);
    while (frame.previousSibling) frame.previousSibling.remove();
    frame.className = "";
  };
  frame.src = at === undefined ? url : `${url}#t=${at}`;
  parent.append(frame);
}
