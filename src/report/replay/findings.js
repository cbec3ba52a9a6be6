// The parts that only a run's page has.
// Like `make`, but lets a line end after each slash.
const path = (tag, className, text) => {
  const element = make(tag, className);
  element.append(...text.split(/(?<=\/)/).flatMap((part) => [part, make("wbr")]));
  return element;
};
$("why").hidden = !data.reasons.length;
$("why").open = !data.findings.length;
for (const reason of data.reasons) {
  const block = make("div", "reason");
  const line = make("p");
  line.append(make("b", "", reason.law), " at " + clock(reason.at) + ": " + reason.message);
  block.append(line);
  if (reason.chain.length) block.append(chainList(reason.chain, () => openScene(-1)));
  $("reasons").append(block);
}
for (const next of data.next) $("next-steps").append(prose("p", "next", "→ " + next));
for (const table of data.tables) {
  const element = make("table");
  element.append(make("caption", "", table.title));
  table.rows.forEach((row, place) => {
    const line = make("tr");
    row.forEach((cell, column) => line.append(make(place || !table.head ? "td" : "th", column ? "number" : "", cell)));
    element.append(line);
  });
  $("tables").append(element);
}

// The findings table: sorting, filtering by namespace, and jumping to a finding's time in the replay.
{
  const SEVERITIES = ["blocks", "outage", "errors", "violation", "warning"];
  // More rows than this scroll inside the table, so that the replay stays within reach.
  const ROWS_WITHOUT_SCROLLING = 8;
  const rows = data.findings.map((finding, order) => ({ ...finding, order }));
  const compareText = (a, b) => a.localeCompare(b, "en", { numeric: true });
  const columns = [
    ["Severity", (a, b) => a.accepted - b.accepted || SEVERITIES.indexOf(a.severity) - SEVERITIES.indexOf(b.severity)],
    ["Workload", (a, b) => compareText(a.name, b.name)],
    ["Problem", (a, b) => b.seconds - a.seconds],
    ["Cause", (a, b) => compareText(a.description, b.description)],
    ["Fix", (a, b) => compareText(a.fix, b.fix)],
  ];
  let sortedBy = 0, direction = 1;

  const cell = (label, ...parts) => {
    const element = make("td");
    element.dataset.label = label;
    element.append(...parts);
    return element;
  };
  const rowOf = (finding) => {
    const problem = [prose("div", "", finding.problem)];
    if (finding.at !== null) {
      const jump = make("button", "jump", "replay at " + clock(finding.at).replace(/\.\d+$/, ""));
      jump.type = "button";
      jump.addEventListener("click", () => { openScene(finding.order); reveal(); $("harm").focus({ preventScroll: true }); });
      problem.push(jump);
    }
    const cause = [prose("div", "", finding.description)];
    if (finding.chain.length) {
      const events = make("details");
      events.append(make("summary", "soft", "events"));
      events.addEventListener("toggle", () => events.append(chainList(finding.chain, () => openScene(finding.order))), { once: true });
      cause.push(events);
    }
    const element = make("tr");
    element.append(
      cell("Severity", severityBadge(finding)),
      cell("Workload", path("b", "", finding.name), path("div", "soft", [finding.kind, finding.location].filter(Boolean).join(" · "))),
      cell("Problem", ...problem), cell("Cause", ...cause), cell("Fix", prose("div", "", finding.fix)),
    );
    return element;
  };
  const inNamespace = (item) => !$("namespace").value || item.namespace === $("namespace").value;
  const drawFindings = () => {
    const shown = rows.filter(inNamespace).sort((a, b) => direction * columns[sortedBy][1](a, b) || a.order - b.order);
    $("finding-rows").replaceChildren(...shown.map((finding) => (finding.element ??= rowOf(finding))));
    $("finding-table").hidden = !shown.length;
    $("finding-table").classList.toggle("long", shown.length > ROWS_WITHOUT_SCROLLING);
    $("finding-count").textContent = shown.length === 1 ? "1 finding" : (shown.length ? count(shown.length) : "No") + " findings";
    [...$("finding-head").children].forEach((head, place) => {
      head.setAttribute("aria-sort", place !== sortedBy ? "none" : direction > 0 ? "ascending" : "descending");
    });
  };

  columns.forEach(([label], place) => {
    const head = make("th"), button = make("button", "", label);
    head.scope = "col";
    button.type = "button";
    button.addEventListener("click", () => { direction = sortedBy === place ? -direction : 1; sortedBy = place; drawFindings(); });
    head.append(button);
    $("finding-head").append(head);
  });
  const namespaces = [...new Set(rows.map((item) => item.namespace).filter(Boolean))].sort(compareText);
  $("namespace").append(...namespaces.map((namespace) => choice(namespace, namespace)));
  $("namespace").hidden = namespaces.length < 2;
  $("namespace").addEventListener("change", drawFindings);
  drawFindings();
}
