import assert from "node:assert/strict";
import { DESKTOP, LAPTOP, PHONE, assertAccessible, assertInView, assertNothingCutOff } from "./harness.mjs";
import { TRUE_ANSWERS, choose, chooseLab, frame, idle, longShot, native, open, result, shot, tabTo, test } from "./harness.mjs";

const MIN_TERMINAL_LINES = 12;
const LABS = JSON.parse(native(["lab", "-o", "json"]).stdout).map(({ lab }) => lab);
/** One lab of each layout. */
const PICTURED_LABS = [3, 5, 13];

const terminalLines = (terminal) => {
  const { lineHeight, paddingTop, paddingBottom } = getComputedStyle(terminal);
  return (terminal.clientHeight - parseFloat(paddingTop) - parseFloat(paddingBottom)) / parseFloat(lineHeight);
};

async function openLabs(page) {
  await page.getByRole("tab", { name: "Labs" }).click();
  await idle(page);
}

for (const viewport of [LAPTOP, DESKTOP]) {
  test(`at ${viewport.width} px, the verdict and the steps of every lab need no scrolling`, async (t) => {
    const page = await open(t, "", { viewport });
    await result(page);
    await frame(page, "check-replay");
    await assertInView(page.locator("#verdict"), "Check");
    await assertInView(page.locator("#findings article").first(), "Check");
    await shot(page, `check-${viewport.width}`);

    await openLabs(page);
    for (const lab of LABS) {
      await chooseLab(page, lab);
      await frame(page, "cluster");
      if (PICTURED_LABS.includes(lab)) await shot(page, `lab-${lab}-${viewport.width}`);
      assert.ok((await page.locator("#terminal").evaluate(terminalLines)) >= MIN_TERMINAL_LINES, `lab ${lab}`);
      for (const selector of ["#terminal", "#lab-check", "#cluster"]) await assertInView(page.locator(selector), `lab ${lab}`);
      const next = page.getByRole("button", { name: "Next step" });
      for (let step = 1; ; step += 1) {
        // The first step follows the title and the introduction, which stay in view.
        await assertInView(page.locator(step === 1 ? ".step[open] > summary" : ".step[open]"), `lab ${lab}, step ${step}`);
        if (!(await next.isVisible())) break;
        await next.click();
      }
    }
  });
}

test("on a phone, nothing is cut off", async (t) => {
  const page = await open(t, "", { viewport: PHONE });
  await result(page);
  await frame(page, "check-replay");
  await assertInView(page.locator("#verdict"), "Check");
  await longShot(page, "check-390");
  await page.click("#terminal-summary");
  await assertNothingCutOff(page);
  await page.getByRole("tab", { name: "Compare" }).click();
  await page.getByRole("checkbox", { name: "gke-surge" }).waitFor();
  await assertNothingCutOff(page);
  await openLabs(page);
  for (const lab of LABS) {
    await chooseLab(page, lab);
    const command = page.locator(".commands button").first();
    if (await command.isHidden()) await page.getByRole("button", { name: "Next step" }).click();
    await command.click();
    await idle(page);
    await frame(page, "cluster");
    if (PICTURED_LABS.includes(lab)) await longShot(page, `lab-${lab}-390`);
    await assertNothingCutOff(page);
  }
});

for (const colorScheme of ["light", "dark"]) {
  test(`axe-core finds no serious violation in the ${colorScheme} theme`, async (t) => {
    const page = await open(t, "", { colorScheme });
    await result(page);
    await frame(page, "check-replay");
    await page.getByRole("button", { name: "Replay shop/cart" }).click();
    await (await frame(page, "check-replay")).click("#harm");
    await page.click("#terminal-summary");
    await assertAccessible(page);
    await page.getByRole("button", { name: "Share" }).click();
    await assertAccessible(page);
    await shot(page, `share-${colorScheme}`);
    await page.keyboard.press("Escape");
    await page.getByRole("tab", { name: "Compare" }).click();
    await page.fill("#seeds", "2");
    await page.getByRole("button", { name: "Compare" }).click();
    await frame(page, "comparison");
    await assertAccessible(page);
    await openLabs(page);
    for (const lab of PICTURED_LABS) {
      await chooseLab(page, lab);
      await page.click("#lab-check");
      await idle(page);
      await frame(page, "cluster");
      await assertAccessible(page);
    }
    await shot(page, `lab-${colorScheme}`);
  });
}

test("a finding is replayed and fixed, and a lab is worked, by keyboard alone", async (t) => {
  const page = await open(t);
  const activate = async (name) => {
    await tabTo(page, page.getByRole("button", { name }).first());
    await page.keyboard.press("Enter");
  };
  await result(page);
  await frame(page, "check-replay");
  await activate("Replay shop/cart");
  const replay = await frame(page, "check-replay");
  await tabTo(page, replay.locator("#harm"));
  await page.keyboard.press("Enter");
  assert.match(await replay.textContent("#services"), /no ready pod/);
  await activate("Apply the advice");
  await page.waitForSelector("#advice:visible");
  assert.match(await result(page), /^\? UNDECIDED/);
  await choose(page, TRUE_ANSWERS);
  await activate("Add the facts");
  assert.match(await result(page), /^✓ HOLDS/);

  await tabTo(page, page.locator("#check-tab"));
  await page.keyboard.press("ArrowLeft");
  await idle(page);
  await tabTo(page, page.locator("#lab"));
  await page.keyboard.press("ArrowDown");
  await page.getByRole("heading", { name: "Lab 2:" }).waitFor();
  await activate("Next step");
  await activate("ssh NODE");
  await page.keyboard.type("master-3\n");
  await page.waitForSelector("#goals .met");
  await activate(/^Check$/);
  await page.getByText("lab 2 still fails").waitFor();
});
