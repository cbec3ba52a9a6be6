// Shows the command's own HTML reports. A sandbox keeps them away from this page and its storage.
import { element } from "./dom.js";

const ONLY_REPLAY = `
  header, footer, .skip, .keys, main > :not(#replay), #replay > h2 { display: none !important; }
  body { max-width: none; padding: 0 2px; }
  #replay { margin: 0; }`;

const COMPACT = `${ONLY_REPLAY}
  body { padding: 0 10px 8px; font-size: 13px; }
  #services .heading label, .chip.zone { display: none; }
  .stage { margin: 0; }
  .cluster { display: flex; flex-direction: column; }
  .cards { grid-template-columns: repeat(auto-fill, minmax(146px, 1fr)); gap: 6px; }
  .card { min-height: 0; padding: 4px 6px; font-size: .8rem; }
  .card .name { white-space: nowrap; }
  .chip { padding: 0 5px; font-size: .7rem; }
  #masters p { font-size: .75rem; }
  .row { font-size: .8rem; }
  .stage h3 { margin: .6em 0 .2em; }`;

/** CSS that leaves one part of a report. */
export const PARTS = {
  whole: "body { max-width: none; padding: 12px 2px; }",
  replay: ONLY_REPLAY,
  cluster: `${COMPACT}
    #player, .events, #phases, #scene { display: none; }
    .stage { display: block; }
    #services, #legend { order: 2; }
    #masters, #masters .cards { order: 1; }
    #masters { display: flex; flex-direction: column; }
    #masters p { margin: 0 0 4px; }
    .cards { grid-template-columns: repeat(auto-fill, minmax(min(100%, 230px), 1fr)); gap: 4px; }
    .card { display: flex; flex-wrap: wrap; align-items: center; justify-content: space-between; column-gap: 6px; }
    .card .name { width: 100%; }
    .card :is(.chips, .pods) { margin-top: 2px; }`,
  timeline: `${COMPACT}
    #masters, #pools { order: -1; }
    #phases { margin: 4px 0; font-size: .72rem; }
    button, select { min-height: 26px; padding: 1px 8px; }
    @media (min-width: 861px) and (max-width: 1100px) {
      .stage:has(#scene[hidden]) { display: block; }
      .stage:has(#scene[hidden]) .cluster { display: grid; grid-template-columns: 1fr 1fr; gap: 0 16px; }
      #scene[hidden] ~ .events { display: none; }
    }`,
};

const REPORT_HEIGHT = `<script>
  new ResizeObserver(([{ target }]) => parent.postMessage(target.offsetHeight, "*")).observe(document.documentElement);
</script>`;

addEventListener("message", ({ source, data }) => {
  const frame = [...document.querySelectorAll("iframe")].find((frame) => frame.contentWindow === source);
  if (frame && Number.isFinite(data) && data > 0) frame.style.setProperty("--content", `${data + 2}px`);
});

/** Replaces the contents of `parent` with a report, once that has loaded. `hash` selects a moment of the replay. */
export function showReport(parent, html, { title, part = PARTS.whole, hash = "", focus = false }) {
  // A report's own content security policy may forbid the scripts that follow it.
  const measured = html.replace("<meta ", `${REPORT_HEIGHT}<meta `);
  const styled = measured.replace("</head>", `<style>${part}</style></head>`);
  const url = URL.createObjectURL(new Blob([styled], { type: "text/html" }));
  const frame = element("iframe", { title, className: "loading", sandbox: "allow-scripts" });
  frame.onload = () => {
    URL.revokeObjectURL(url);
    while (frame.previousSibling) frame.previousSibling.remove();
    frame.className = "";
    if (focus) frame.focus({ preventScroll: true });
  };
  frame.src = url + hash;
  parent.append(frame);
}
