import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { SAVED, chooseLab as choose, declining, frame, idle, native, open, openTab, paste, restore } from "./harness.mjs";
import { assertAccessible, assertInView, file, shot, tempDir, test, unzip, zip } from "./harness.mjs";

const solution = (lab, name) => readFileSync(`src/lab/builtin/${lab}/solution/${name}`, "utf8");

/** Types a line into the terminal, and returns what it printed. */
async function type(page, line) {
  const before = await page.locator("#log > div").count();
  await page.fill("#line", line);
  await page.keyboard.press("Enter");
  await idle(page);
  return (await page.locator("#log > div").allTextContents()).slice(before + 1).join("\n");
}

async function press(page, button) {
  await page.locator("#labs").getByRole("button", { name: button, exact: true }).click();
  await idle(page);
  return page.textContent("#log > div:last-child");
}

async function pasteIntoTerminal(page, text) {
  await page.locator("#line").evaluate((line, text) => {
    const clipboardData = new DataTransfer();
    clipboardData.setData("text", text);
    line.dispatchEvent(new ClipboardEvent("paste", { clipboardData, cancelable: true }));
  }, text);
}

const runbook = async (page) => (await page.locator("#labs .cm-line").allTextContents()).join("\n");

/** Clicks each command of the open step, and types `node` over a placeholder. */
async function clickCommands(page, node) {
  for (const button of await page.locator(".step[open] .commands button").all()) {
    await button.click();
    if ((await button.textContent()).includes("NODE")) await page.keyboard.type(`${node}\n`);
    await idle(page);
  }
}

async function ticks(page) {
  await page.waitForSelector('#goals[aria-busy="false"]');
  return page.locator("#goals li").evaluateAll((items) => items.map((item) => item.className === "met"));
}

async function passAndContinue(page, next) {
  assert.ok(await page.isHidden("#lab-next"));
  assert.match(await press(page, "Check"), /^✓/);
  assert.ok((await ticks(page)).every(Boolean));
  await shot(page, `lab-${next - 1}-passed`);
  await page.getByRole("button", { name: `Next: lab ${next}` }).click();
  await page.getByRole("heading", { name: `Lab ${next}:` }).waitFor();
  await idle(page);
}

test("labs 1 to 3 are solved by clicking and typing what their tasks say", async (t) => {
  const page = await open(t, "#labs/1");
  await idle(page);
  await clickCommands(page);
  assert.match(await page.textContent("#log"), /ETCD/);
  await press(page, "Next step");
  for (const [count, isEnough] of [[2, false], [3, true]]) {
    for (const key of ["replicas", "zones"]) {
      await page.locator("#labs .cm-line").filter({ hasText: new RegExp(`^${key} = `) }).first().click();
      await page.keyboard.press("End");
      await page.keyboard.press("Backspace");
      await page.keyboard.type(String(count));
    }
    await clickCommands(page);
    assert.deepEqual(await ticks(page), [isEnough]);
  }
  await passAndContinue(page, 2);

  for (const expected of [[false, false, false, false], [true, true, false, false]]) {
    await clickCommands(page, "master-3");
    assert.deepEqual(await ticks(page), expected);
    await press(page, "Next step");
  }
  await clickCommands(page, "master-3");
  await press(page, "Next step");
  await clickCommands(page, "master-3");
  await passAndContinue(page, 3);

  const [, node] = /web-0 .* (workers-\d)/.exec(await type(page, "kubectl get pods -o wide"));
  await clickCommands(page, node);
  assert.match(await page.textContent("#log"), /\| [1-9][\d,]* requests lost/);
  await press(page, "Next step");
  await clickCommands(page);
  assert.deepEqual(await ticks(page), [false, true, false, false]);
  await shot(page, "lab-3");
  await press(page, "Next step");
  await clickCommands(page, "workers-1");
  await clickCommands(page, "workers-3");
  await passAndContinue(page, 4);
});

test("progress that release 0.3.8 saved opens", async (t) => {
  const page = await open(t);
  await restore(page, JSON.parse(readFileSync("tests/playground/progress-0.3.json", "utf8")));
  await page.getByRole("tab", { name: "Labs" }).click();
  await page.getByRole("heading", { name: "Lab 2:" }).waitFor();
  assert.equal(await page.textContent("#passed"), "1 of 21 passed");
  await choose(page, 1);
  assert.match(await press(page, "Check"), /^✓/);
  await choose(page, 3);
  assert.deepEqual(await ticks(page), [true, false, false, false]);
  assert.match(await press(page, "Hint"), /2 of/);
  await choose(page, 13);
  assert.match(await type(page, "kubectl get nodes"), /workers-1 .*SchedulingDisabled/);
});

test("progress that release 0.3.35 saved opens whole, and is graded from its export", async (t) => {
  const page = await open(t, "#labs/13");
  await restore(page, SAVED.storage);
  await idle(page);
  assert.equal(await page.textContent("#passed"), "1 of 21 passed");
  assert.match(await type(page, "kubectl get pdb"), /web +1 /);
  await choose(page, 4);
  assert.match(await page.textContent("#labs .cm-content"), /^kubectl drian workers-1.*kubectl cordon workers-2/);
  const dir = tempDir(t);
  await page.fill("#student", "ada");
  await unzip(page, "Export progress", dir);
  assert.match(native(["lab", "check", "ada/lab-13"], dir).stdout, /^✓/);
});

test("a lab about a timeline shows its replay", async (t) => {
  const page = await open(t, "#labs/5");
  await idle(page);
  const replay = await frame(page, "cluster");
  assert.ok(await replay.isVisible("#strip"));
  await replay.locator("#scrub").press("End");
  assert.equal(await replay.locator("#masters .card", { hasText: "1.15.7" }).count(), 3);
});

test("labs are solved, survive a reload, and are graded from the export", async (t) => {
  const page = await open(t, "#labs/1");
  await idle(page);
  assert.match(await press(page, "Check"), /^✗/);
  assert.match(await press(page, "Hint"), /1 of/);
  await paste(page, solution("why-ha", "plan.toml"));
  assert.match(await press(page, "Check"), /^✓/);

  await choose(page, 2);
  await type(page, "kubectl cordon workers-1");
  await (await frame(page, "cluster")).getByLabel("Nodes").getByText("Ready, cordoned").waitFor();
  assert.match(await type(page, "undo"), /Undone/);
  await type(page, "ssh master-3");
  assert.equal(await page.textContent("#prompt"), "master-3$ ");
  await type(page, "sudo etcdctl snapshot save backup.db");
  await type(page, "exit");
  await type(page, "kops set cluster spec.kubernetesVersion=1.15.7");
  await type(page, "kops update cluster --yes");
  assert.match(await type(page, "kops rolling-update cluster --yes"), /exit code 1/);
  await page.reload();
  await idle(page);
  await type(page, "ssh master-3 sudo etcdctl snapshot restore backup.db");
  await type(page, "kops validate cluster --wait 10m");
  await type(page, "kops rolling-update cluster --yes");
  assert.match(await type(page, "check"), /^✓/);

  await choose(page, 6);
  assert.match(await type(page, "rollproof run plan.toml --runbook runbook.sh"), /REFUTED/);
  await type(page, "undo");
  await type(page, "kops rolling-update cluster --instance-group-roles Node --yes");
  assert.match(await press(page, "Check"), /^✓/);

  await choose(page, 13);
  assert.match(await type(page, "kubectl drain workers-3 --ignore-daemonsets --timeout=20s"), /disruption budget/);
  assert.match(await type(page, "kubectl get pdb"), /ALLOWED DISRUPTIONS/);
  await frame(page, "cluster");
  await shot(page, "lab-13");
  await paste(page, solution("budget", "web.yaml"));
  assert.match(await press(page, "Check"), /^✓/);

  await choose(page, 3);
  await type(page, "kubectl cordon workers-1");
  await page.reload();
  await idle(page);
  assert.equal(await page.textContent("#passed"), "4 of 21 passed");
  const dir = tempDir(t);
  await page.fill("#student", "../ada");
  await unzip(page, "Export progress", dir);
  assert.deepEqual(readdirSync(dir), ["ada"]);
  const graded = JSON.parse(native(["lab", "status", "ada", "-o", "json"], dir).stdout);
  assert.deepEqual(graded.map(({ lab, state }) => [lab, state === "passed"]), [[1, true], [2, true], [3, false], [6, true], [13, true]]);

  await choose(page, 13);
  await press(page, "Start over");
  assert.equal(await page.textContent("#passed"), "3 of 21 passed");
});

test("every lab opens with its cluster, and passes with its reference solution", async (t) => {
  const page = await open(t, "#labs/1");
  await idle(page);
  for (const { lab, name } of JSON.parse(native(["lab", "-o", "json"]).stdout)) {
    await choose(page, lab);
    await (await frame(page, "cluster")).waitForSelector("#pools .card");
    const folder = `src/lab/builtin/${name}`;
    const answers = [...readFileSync(`${folder}/lab.toml`, "utf8").matchAll(/^key = "(.*)"\ntext = [^]*?^answers = \[\s*(".*?")/gm)];
    const solved = existsSync(`${folder}/solution`) ? readdirSync(`${folder}/solution`) : [];
    const files = solved.map((file) => [file, solution(name, file)]);
    if (answers.length > 0) files.push(["answers.toml", answers.map(([, key, answer]) => `${key} = ${answer}\n`).join("")]);
    for (const [file, text] of files) {
      await page.locator("#labs").getByRole("tab", { name: file }).click();
      await paste(page, text);
    }
    assert.match(await press(page, "Check"), /^✓/, name);
    assert.ok((await ticks(page)).every(Boolean), name);
    await shot(page, `lab-${lab}-solved`);
  }
});

test("the terminal completes, continues lines, and runs the commands of a task", async (t) => {
  const page = await open(t, "#labs/17");
  await idle(page);
  await page.fill("#line", "kubectl cord");
  await page.keyboard.press("Tab");
  await page.waitForFunction(() => document.getElementById("line").value === "kubectl cordon ");
  await type(page, "for node in workers-1 workers-2; do");
  assert.equal(await page.textContent("#prompt"), "> ");
  assert.match(await type(page, "kubectl cordon $node; done"), /workers-2 cordoned/);
  assert.match(await type(page, "kubectl get nodes"), /SchedulingDisabled/);
  await type(page, "reload");
  assert.doesNotMatch(await type(page, "kubectl get nodes"), /SchedulingDisabled/);
  assert.match(await type(page, "ls"), /plan.toml/);
  assert.match(await type(page, "rm -rf /"), /^error: /);
  await type(page, "rollproof prove plan.toml \\");
  assert.match(await type(page, "--faults 0"), /REFUTED/);
});

test("while a runbook does not run, commands are refused with its line", async (t) => {
  const page = await open(t, "#labs/4");
  await idle(page);
  const command = "kops set cluster spec.kubernetesVersion=1.15.7";
  for (const mistake of ["kubectl drian workers-1", "kubectl drain workers-9", "echo 'open"]) {
    await paste(page, `# mine\n${mistake}\n`);
    assert.match(await type(page, command), /^The command was refused[^]*runbook.sh:2/);
    assert.match(await type(page, "undo"), /runbook.sh:2/);
    assert.match(await page.textContent("#cluster"), /runbook.sh:2/);
    assert.equal(await page.textContent("#labs .cm-content"), `# mine${mistake}`);
  }
  assert.match(await type(page, "help"), /Commands are simulated/);
  await type(page, "clear");
  await type(page, command);
  await shot(page, "lab-refused");
  await paste(page, "# mine\n");
  assert.doesNotMatch(await type(page, command), /refused/);
  assert.equal(await page.textContent("#labs .cm-content"), `# mine${command}`);
  await frame(page, "cluster");
});

test("a pasted here-document relaxes a budget, and the drain finishes", async (t) => {
  const page = await open(t, "#labs/13");
  await idle(page);
  const drain = "kubectl drain workers-3 --ignore-daemonsets --timeout=1m";
  assert.match(await type(page, drain), /disruption budget/);
  assert.match(await type(page, "kubectl edit pdb web"), /cannot open an editor[^]*kubectl patch/);
  const manifest = "apiVersion: policy/v1\nkind: PodDisruptionBudget\nmetadata:\n  name: web\n\nspec:\n  minAvailable: 1\n" +
    "  selector:\n    matchLabels:\n      app: web\n";
  await pasteIntoTerminal(page, `cat <<EOF | tee pdb.yaml | kubectl apply -f -\n${manifest}EOF\n`);
  await page.locator("#log").getByText("poddisruptionbudget.policy/web configured").waitFor();
  await idle(page);
  assert.match(await type(page, drain), /workers-3 drained/);
  await shot(page, "lab-13-apply");
  await page.reload();
  await idle(page);
  assert.match(await type(page, "cat pdb.yaml"), /minAvailable: 1/);
  assert.match(await type(page, "cat ../step/commands.sh"), /outside the folders/);
  assert.match(await type(page, "kubectl apply -f web.yaml"), /policy\/web configured/);
  assert.match(await type(page, "kubectl get pdb"), /web +2 /);
  await type(page, "undo");
  assert.match(await type(page, "kubectl get pdb"), /web +1 /);
});

test("what kubectl applied is graded and exported, until it is undone or discarded", async (t) => {
  const page = await open(t, "#labs/13");
  await idle(page);
  const patch = "kubectl patch pdb web -p 'spec: {minAvailable: 1}'";
  for (const back of ["undo", "reload"]) {
    await type(page, patch);
    await page.reload();
    await idle(page);
    assert.match(await press(page, "Check"), /✓ lab 13/);
    await type(page, back);
    assert.equal(await page.textContent("#passed"), "0 of 21 passed");
    assert.match(await press(page, "Check"), /^✗/);
  }
  await type(page, patch);
  const dir = tempDir(t);
  await page.fill("#student", "ada");
  await unzip(page, "Export progress", dir);
  assert.match(native(["lab", "check", "ada/lab-13"], dir).stdout, /^✓/);
});

test("a second tab follows a lab, and erases nothing of it", async (t) => {
  const page = await open(t, "#labs/4");
  const other = await openTab(page.context(), "#labs/4");
  await idle(page);
  await idle(other);
  await paste(page, solution("one-by-one", "runbook.sh"));
  assert.match(await press(page, "Check"), /^✓/);
  await other.waitForSelector("#lab-passed");
  await other.locator(".step summary").last().click();
  await page.reload();
  await idle(page);
  assert.ok(await page.isVisible("#lab-passed"));

  await type(other, "kubectl get pods");
  await page.locator("#lab-editor").getByText("kubectl get pods").waitFor();
  const dir = tempDir(t);
  await page.fill("#student", "ada");
  await unzip(page, "Export progress", dir);
  assert.match(readFileSync(`${dir}/ada/lab-04/runbook.sh`, "utf8"), /Master --yes\n[^]*kubectl get pods/);

  await choose(page, 13);
  await choose(other, 13);
  await type(page, "kubectl patch pdb web -p 'spec: {minAvailable: 1}'");
  await press(other, "Hint");
  assert.match(await type(other, "kubectl get pdb"), /web +1 /);
  assert.match(await press(page, "Check"), /✓ lab 13/);
});

test("a command is saved although its runbook is edited while it runs", async (t) => {
  const page = await open(t, "#labs/3");
  await idle(page);
  await page.fill("#line", "kubectl cordon workers-1");
  await page.evaluate(async () => {
    document.getElementById("terminal").requestSubmit();
    await Promise.resolve();
    const clipboardData = new DataTransfer();
    clipboardData.setData("text/plain", "# mine\n");
    document.querySelector("#labs .cm-content").dispatchEvent(new ClipboardEvent("paste", { clipboardData }));
  });
  await idle(page);
  assert.match(await page.textContent("#labs .cm-content"), /^# mine.*kubectl cordon workers-1/);
});

test("an edit asks before it discards kubectl changes", async (t) => {
  const page = await open(t, "#labs/10");
  await idle(page);
  const hook = '{name: web, lifecycle: {preStop: {exec: {command: [sleep, "10"]}}}}';
  await type(page, `kubectl patch deployment web -p 'spec: {template: {spec: {containers: [${hook}]}}}'`);
  assert.match(await press(page, "Check"), /✓ lab 10/);
  const editor = page.locator("#labs .cm-content");
  declining.add(page);
  for (const name of ["rollproof-facts.toml", "web.yaml"]) {
    await page.locator("#labs").getByRole("tab", { name }).click();
    const before = await editor.locator(".cm-line").first().textContent();
    for (const key of ["Space", "Enter", "Delete", "ControlOrMeta+z"]) await editor.press(key);
    await paste(page, "pasted");
    assert.equal(await editor.locator(".cm-line").first().textContent(), before);
  }
  assert.ok(await page.isVisible("#lab-passed"));
  assert.match(await press(page, "Check"), /✓ lab 10/);

  declining.delete(page);
  await editor.press("ControlOrMeta+End");
  await editor.press("Space");
  assert.match(await page.textContent("#log"), /web.yaml changed, so the cluster starts again, without your kubectl changes/);
  assert.match(await press(page, "Check"), /^✗ lab 10/);
});

test("a lab stays passed until a command spoils its runbook", async (t) => {
  const page = await open(t, "#labs/2");
  await idle(page);
  await paste(page, solution("etcd-backup", "runbook.sh"));
  assert.match(await press(page, "Check"), /^✓/);
  await type(page, "kubectl get nodes");
  assert.ok(await page.isVisible("#lab-passed"));
  assert.ok((await ticks(page)).every(Boolean));
  assert.equal(await page.textContent("#passed"), "1 of 21 passed");
  await type(page, "undo");
  await ticks(page);
  assert.ok(await page.isHidden("#lab-passed"));
  assert.equal(await page.textContent("#passed"), "0 of 21 passed");
});

test("a command leaves the timeline of a planned upgrade as it is", async (t) => {
  const page = await open(t, "#labs/5");
  const upgraded = async () => (await frame(page, "cluster")).locator("#masters .card", { hasText: "1.15.7" }).count();
  await idle(page);
  await (await frame(page, "cluster")).locator("#scrub").press("End");
  assert.match(await type(page, "kubectl get nodes"), /master-1/);
  assert.equal(await upgraded(), 3);
  await page.reload();
  await idle(page);
  await (await frame(page, "cluster")).locator("#scrub").press("End");
  assert.equal(await upgraded(), 3);
});

test("the output of rollproof can be piped, and other operators are refused", async (t) => {
  const page = await open(t, "#labs/5");
  await idle(page);
  const run = "rollproof run plan.toml --full --seed 1 --no-out";
  assert.match(await type(page, `${run} | grep ETCD`), /^ETCD.*$/);
  assert.equal(await type(page, `${run}|grep -E '^ETCD|^UPGRADE' | wc -l`), "2");
  assert.match(await type(page, `${run} | grep absent`), /no line matches/);
  assert.match(await type(page, `${run} | jq .`), /jq` is not supported/);
  assert.match(await type(page, "rollproof run absent.toml | grep ETCD"), /absent.toml/);
  for (const rest of ["> report.txt", "&& ls", "; ls", "|| true"]) {
    assert.match(await type(page, `${run} ${rest}`), /cannot follow a rollproof command/);
  }
});

test("a button discards an incomplete command instead of continuing it", async (t) => {
  const page = await open(t, "#labs/5");
  await idle(page);
  for (const [button, expected] of [["Check", /^✗/], ["Hint", /1 of/]]) {
    await type(page, "echo 'open");
    assert.equal(await page.textContent("#prompt"), "> ");
    assert.match(await press(page, button), expected);
    assert.equal(await page.textContent("#prompt"), "$ ");
  }
  await type(page, "echo 'open");
  await clickCommands(page);
  assert.match(await page.textContent("#log"), /ETCD/);
});

test("tasks offer first what the page has", async (t) => {
  const page = await open(t, "#labs/8");
  await idle(page);
  for (let lab = 8; lab <= 14; lab += 1) {
    await choose(page, lab);
    const fix = await page.locator(".step", { hasText: "Fix it" }).textContent();
    assert.match(fix, /kubectl (patch|set) [^]*Outside the browser, kubectl edit/);
    assert.equal(fix.split("kubectl edit").length, 2, fix);
  }
});

test("the help for vi and sed names the page's editor", async (t) => {
  const page = await open(t, "#labs/10");
  await idle(page);
  for (const command of ["vi new.yaml", "sed -i s/a/b/ web.yaml"]) {
    const help = (await type(page, command)).replace(/\s+/g, " ");
    assert.match(help, /this page's editor/);
    assert.doesNotMatch(help, /another terminal|kubectl edit/);
  }
});

test("an export needs a name, and keeps its combining marks", async (t) => {
  const page = await open(t, "#labs/5");
  await idle(page);
  await press(page, "Hint");
  const downloads = [];
  page.on("download", (download) => downloads.push(download));
  for (const name of ["", " ", "../"]) {
    await page.fill("#student", name);
    await press(page, "Export progress");
    assert.ok(await page.locator("#student:invalid:focus").isVisible(), name);
  }
  const dir = tempDir(t);
  for (const name of ["Zoe\u0308", "अनिल कुमार"]) {
    await page.fill("#student", name);
    await unzip(page, "Export progress", dir);
  }
  assert.deepEqual(readdirSync(dir).sort(), ["Zo\u00eb", "अनिल-कुमार"]);
  assert.equal(downloads.length, 2);
});

test("the open lab survives a visit to Compare and a reload", async (t) => {
  const page = await open(t, "#labs/5");
  const visit = async (name) => {
    await page.getByRole("tab", { name }).click();
    await page.waitForSelector(`#${name.toLowerCase()}`);
  };
  const assertOpen = async () => {
    await idle(page);
    assert.match(await page.textContent("#lab-title"), /^Lab 5:/);
    assert.match(page.url(), /#labs\/5$/);
  };
  await idle(page);
  await visit("Compare");
  await visit("Labs");
  await page.reload();
  await assertOpen();
  await visit("Compare");
  await page.reload();
  await visit("Labs");
  await assertOpen();
});

test("pasted lines replace the selection", async (t) => {
  const page = await open(t, "#labs/3");
  await idle(page);
  await page.fill("#line", "kubectl get node NODE -o name");
  await page.locator("#line").evaluate((line) => line.setSelectionRange(17, 21));
  await pasteIntoTerminal(page, "workers-1\nkubectl get");
  await idle(page);
  assert.match(await runbook(page), /^kubectl get node workers-1 -o name$/m);
  assert.equal(await page.inputValue("#line"), "kubectl get");
});

test("a command that finishes leaves the editor's cursor where it is", async (t) => {
  const page = await open(t, "#labs/3");
  await idle(page);
  await paste(page, "# first\n# second\n");
  await page.keyboard.press("ControlOrMeta+Home");
  await page.keyboard.press("End");
  await page.evaluate(() => {
    document.getElementById("line").value = "kubectl cordon workers-1";
    document.getElementById("terminal").requestSubmit();
  });
  await page.locator("#lab-editor").getByText("workers-1").waitFor();
  await page.keyboard.type(" line");
  assert.equal(await runbook(page), "# first line\n# second\nkubectl cordon workers-1\n");
});

test("a double click acts once", async (t) => {
  const page = await open(t, "#labs/2");
  await idle(page);
  await page.locator(".step[open] .commands button").first().dblclick();
  await idle(page);
  assert.equal((await runbook(page)).split("kops set cluster").length, 2);
  await page.locator("#lab-hint").dblclick();
  await idle(page);
  assert.match(await page.textContent("#log > div:last-child"), /1 of/);
  await press(page, "Next step");
  await page.locator(".step[open] .commands button").first().dblclick();
  await page.keyboard.type("master-3");
  assert.match(await page.inputValue("#line"), /^ssh master-3 /);
});

test("an exported name that is not ASCII survives unzip", async (t) => {
  const page = await open(t, "#labs/3");
  await idle(page);
  await type(page, "kubectl cordon workers-1");
  const dir = tempDir(t);
  await page.fill("#student", "Zoë 王");
  await unzip(page, "Export progress", dir);
  assert.deepEqual(readdirSync(dir), ["Zoë-王"]);
});

test("undo spares the command before a failed one, and comments", async (t) => {
  const page = await open(t, "#labs/3");
  await idle(page);
  await paste(page, "kubectl cordon workers-1\n# my note\n");
  await type(page, "kubectl drain workers-9");
  assert.match(await type(page, "undo"), /not saved/);
  assert.match(await runbook(page), /cordon workers-1/);
  await type(page, "undo");
  assert.equal(await runbook(page), "# my note\n");
});

test("a manifest has one version, whether it is edited or written by a command", async (t) => {
  const page = await open(t, "#labs/13");
  await idle(page);
  await pasteIntoTerminal(page, `cat > web.yaml <<'EOF'\n${solution("budget", "web.yaml")}EOF\n`);
  await idle(page);
  assert.match(await type(page, "kubectl apply -f web.yaml"), /has had your edit of web.yaml/);
  assert.match(await press(page, "Check"), /^✓/);
  await page.reload();
  await idle(page);
  assert.equal((await type(page, "cat web.yaml")).split("\n[time")[0], solution("budget", "web.yaml").trimEnd());
});

test("each lab opens at its title and its first line", async (t) => {
  const page = await open(t, "#labs/1", { viewport: { width: 1366, height: 650 } });
  await idle(page);
  const scroller = page.locator("#labs .cm-scroller");
  for (const { lab } of JSON.parse(native(["lab", "-o", "json"]).stdout).slice(1)) {
    await scroller.evaluate((element) => element.scrollTo(0, 200));
    await choose(page, lab);
    await assertInView(page.locator("#lab-title"), `lab ${lab}`);
    assert.equal(await scroller.evaluate((element) => element.scrollTop), 0);
  }
});

test("the lab that was chosen last opens, and a comment may follow a command", async (t) => {
  const page = await open(t, "#labs/16");
  await idle(page);
  await page.focus("#lab");
  await page.keyboard.press("ArrowDown");
  await page.keyboard.press("ArrowUp");
  await page.waitForURL(/#labs\/16$/);
  await idle(page);
  await paste(page, solution("second-fault", "plan.toml"));
  const report = await type(page, "rollproof run plan.toml --seeds 2 # isn't it fixed?");
  assert.match(report, /HOLDS/);
  assert.doesNotMatch(report, /Five members/);
  assert.match(await page.textContent("#lab-title"), /^Lab 16:/);
});

test("a teacher's labs open from a zip file, and are graded from the export", async (t) => {
  const plan = (replicas) =>
    `schema = 1\ncluster.version = { from = "1.14.10", to = "1.15.7" }\ncluster.control_plane.replicas = ${replicas}\nstrategy.name = "kops-1.15"\n`;
  const folder = {
    "lab.toml": 'schema = 1\nname = "quorum"\ntitle = "Keeping <b>quorum</b>"\n[editable]\n"plan.toml" = true\n[[hint]]\ntext = "A majority."\n',
    "task.md": "\uFEFFA **task** <img src=x onerror=alert(1)> [here](javascript:alert(2)).\r\n\r\n## 1. Look\r\n\r\n    kubectl get nodes\r\n",
    "start/plan.toml": plan(1),
  };
  const archive = Object.fromEntries(Object.entries(folder).map(([path, text]) => [`week 1/quorum/${path}`, text]));
  const page = await open(t, "#labs/1");
  await idle(page);
  for (const wrong of [file("labs.zip", "no archive"), zip("labs.zip", { "a.txt": "" }), zip("labs.zip", { "lab.toml": "nme = 1" })]) {
    await page.locator("#lab-error").evaluate((element) => element.replaceChildren());
    await page.setInputFiles("#lab-picker", wrong);
    await page.locator("#lab-error", { hasText: "Cannot open labs.zip" }).waitFor();
  }
  await shot(page, "own-lab-invalid");
  await page.setInputFiles("#lab-picker", zip("labs.zip", { ...archive, "__MACOSX/week 1/quorum/start/._plan.toml": "\0" }));
  await page.getByRole("heading", { name: "Keeping <b>quorum</b>" }).waitFor();
  await idle(page);
  assert.equal(await page.locator("#task img, #task a").count(), 0);
  await clickCommands(page);
  assert.match(await page.textContent("#log"), /master-1/);
  assert.match(await press(page, "Check"), /^✗/);
  assert.match(await press(page, "Hint"), /A majority/);
  await paste(page, plan(3));
  await page.reload();
  await idle(page);
  assert.match(await press(page, "Check"), /^✓/);
  await shot(page, "own-lab");
  await assertAccessible(page);

  const dir = tempDir(t);
  mkdirSync(`${dir}/quorum/start`, { recursive: true });
  for (const [path, text] of Object.entries(folder)) writeFileSync(`${dir}/quorum/${path}`, text);
  await page.fill("#student", "ada");
  await unzip(page, "Export progress", dir);
  const graded = JSON.parse(native(["lab", "status", "ada", "--lab", "quorum", "-o", "json"], dir).stdout);
  assert.deepEqual(graded.map(({ name, state }) => [name, state]), [["quorum", "passed"]]);

  await press(page, "Remove");
  await page.getByRole("heading", { name: "Lab 1:" }).waitFor();
  assert.equal(await page.textContent("#passed"), "0 of 21 passed");
});
