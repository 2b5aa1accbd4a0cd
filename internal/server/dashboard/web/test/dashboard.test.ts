import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, writeFileSync } from "node:fs";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { after, before, describe, it, type TestContext } from "node:test";
import { type BrowserContext, chromium, type Route } from "playwright-core";
import { Dashboard, viewport } from "./dashboard";
import { Job, type JobOptions } from "./job";

const connectionError = /net::ERR_(CONNECTION_|EMPTY_RESPONSE|SOCKET_NOT_CONNECTED)/;

const laptop = { width: 1400, height: 900 };

// The tabs share a context, which saves processes. Each job has its own origin, and thus its own storage.
let context: BrowserContext;

function scenario(name: string, kind: string, options: JobOptions, body: (d: Dashboard, job: Job) => Promise<void>) {
  it(name, async (t) => {
    const job = await Job.start(t, kind, options);
    await Dashboard.use(context, job.link, (d) => body(d, job)).catch((error) => {
      t.diagnostic(`The end of the job's log:\n${job.log.slice(-20).join("\n")}`);
      throw error;
    });
  });
}

/** Serves the job that target returns under a path prefix, and returns the URL of its dashboard. */
async function proxy(t: TestContext, target: () => Job): Promise<string> {
  const prefix = "/team/page-views";
  const server = createServer((from, to) => {
    const { method, headers, url = "" } = from;
    const forwarded = request(target().url + url.slice(prefix.length), { method, headers, agent: false }, (answer) => {
      answer.on("error", () => to.destroy()).pipe(to.writeHead(answer.statusCode ?? 502, answer.headers));
    });
    from.pipe(forwarded.on("error", () => to.destroy()));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}${prefix}/`;
}

// The scenarios mostly wait, so several run at once. Those that wait longest come first.
describe("the dashboard", { concurrency: 5 }, () => {
  before(async () => {
    const args = ["--disable-gpu", "--disable-quic", "--disable-background-networking", "--disable-component-update"];
    const browser = await chromium.launch({ executablePath: process.env.CHROMIUM, args });
    context = await browser.newContext({ viewport });
  });
  after(() => context.browser()?.close());

  scenario("names a silent partition", "silent-partition", {}, async (d) => {
    await d.open("Splits");
    await d.showsHealth(/^Partial output: event time is held by partition 2 of clicks$/);
    await d.shows("tr", /clicks-2 lowest watermark/);
    await d.screenshot("silent-partition");
  });

  scenario("reports that the broker is gone", "healthy", {}, async (d, job) => {
    await d.showsHealth(/^Healthy: .* last checkpoint/);
    job.stopBroker();
    await d.showsHealth(/^Blocked: .*Kafka.* has been failing for \d+/);
    await d.screenshot("broker-gone");
  });

  scenario("looks up a key", "healthy", {}, async (d) => {
    await d.showsHealth(/^Healthy: .* last checkpoint/);
    await d.open("State");
    const key = d.page.getByLabel("Key", { exact: true });
    await key.fill("unknown");
    await key.press("Enter");
    await d.shows(".empty", "The key has no value.");
    await d.page.getByLabel("At the next checkpoint").check();
    await key.fill("user-1");
    await key.press("Enter");
    await d.shows("pre", /"last-page": "\/page\/\d+"/);
    await d.screenshot("key-lookup");
  });

  scenario("names a slow operator", "slow-operator", {}, async (d) => {
    await d.showsHealth(/^Falling behind: enrich is busy \d+ % on subtask \d$/);
    await d.shows(".health .summary code", "enrich");
    await d.shows(".node", /enrich\s*bottleneck/);
    await d.page.locator(".health a").first().click();
    await d.shows(".panel h2", "enrich");
    await d.screenshot("slow-operator");
  });

  scenario("shows the rates of a chain of 12 operators, in wide and narrow windows", "chain", {}, async (d) => {
    await d.shows(".edge", /^[1-9]/);
    for (const size of [laptop, { width: 1400, height: 700 }, { width: 800, height: 900 }, { width: 420, height: 800 }]) {
      await d.page.setViewportSize(size);
      await d.showsRates(11);
      await d.screenshot(`chain-${size.width}x${size.height}`);
    }
    await d.page.setViewportSize(laptop);
    await d.press("Fit");
    await d.shows(".canvas.compact");
    await d.showsRates(11);
    await d.screenshot("chain-fit");
  });

  scenario("shows a readable part of 100 operators, and finds the others", "hundred", {}, async (d) => {
    await d.page.setViewportSize(laptop);
    await d.shows(".edge", /^[1-9]/);
    assert.equal(await d.page.locator(".node").count(), 100);
    await d.showsRates(8);
    await d.screenshot("hundred");
    await d.page.getByLabel("Find a node").fill("report-5-end");
    await d.page.keyboard.press("Enter");
    await d.shows(".panel h2", "report-5-end");
    await d.page.waitForFunction(() => {
      const frame = document.querySelector(".graph")?.getBoundingClientRect();
      const node = document.querySelector('.node[aria-current="true"]')?.getBoundingClientRect();
      return frame && node && frame.height <= innerHeight && frame.top <= node.top && node.bottom <= frame.bottom;
    });
  });

  scenario("shows the rates of 15 operators, fits them, and zooms to the bottleneck", "slow-sink", {}, async (d) => {
    await d.page.setViewportSize(laptop);
    await d.shows(".node", /archive\s*bottleneck/);
    await d.showsRates(14);
    await d.screenshot("large");
    const awaitVisible = (selector: string, least: number, most: number) =>
      d.page.waitForFunction(
        (want) => {
          const visible = Array.from(document.querySelectorAll(want.selector)).filter((node) => {
            const box = node.getBoundingClientRect();
            return node.contains(document.elementFromPoint(box.x + box.width / 2, box.y + box.height / 2));
          });
          return want.least <= visible.length && visible.length <= want.most;
        },
        { selector, least, most },
      );
    await d.press("Fit");
    await awaitVisible(".node", 15, 15);
    await d.screenshot("large-fit");
    for (let i = 0; i < 3; i++) await d.press("Zoom in");
    await awaitVisible(".node", 1, 14);
    await awaitVisible(".node[data-mark]", 1, 1);
    await d.press("Fit");
    await awaitVisible(".node", 15, 15);

    // A link scrolls the page to a node below the window.
    await d.page.reload();
    await d.showsRates(14);
    await d.page.evaluate(() => location.assign("#operator=archive"));
    await awaitVisible('.node[aria-current="true"][title^="archive"]', 1, 1);
    await d.open("State");
    await d.shows("tr", /enrich.*\d\s\w?B.*\d\s\w?B/);
  });

  scenario("fits 32 stages, with visible edges", "many-stages", {}, async (d) => {
    await d.shows(".node", "step-19");
    assert.equal(await d.page.locator(".stage").count(), 32);
    await d.screenshot("many-stages");
    await d.press("Fit");
    await d.page.waitForFunction(() => {
      const frame = document.querySelector(".graph")?.getBoundingClientRect();
      const inside = (box: DOMRect) =>
        frame && frame.left <= box.left && box.right <= frame.right && frame.top <= box.top && box.bottom <= frame.bottom;
      const all = Array.from(document.querySelectorAll(".stage"), (stage) => stage.getBoundingClientRect());
      return frame && frame.height <= innerHeight && all.every(inside);
    });
    const widths = await d.page
      .locator(".line")
      .evaluateAll((lines) => lines.map((line) => Number.parseFloat(getComputedStyle(line).strokeWidth) * line.currentCSSZoom));
    assert.ok(widths.length > 32 && widths.every((width) => width >= 1), `the edges are ${widths[0]} pixels wide`);
    assert.equal(await d.page.locator(".edge:visible").count(), 0, "rates hide the edges");
    await d.screenshot("many-stages-fit");
    for (let i = 0; i < 3; i++) await d.press("Zoom in");
    await d.shows(".edge", /^[1-9]/);
  });

  scenario("shows the gauges and histograms of a function", "many-stages", {}, async (d) => {
    await d.page.evaluate(() => location.assign("#operator=enrich"));
    await d.shows(".metrics tr", /^weight20\.51\.5$/);
    await d.shows(".metrics h3", "path length");
    await d.shows(".metrics .note", /^[\d,]+ values in this attempt, mean 7\.\d+$/);
    await d.shows(".metrics tr", /^5 to 7[\d,]+ %$/);
    await d.shows(".metrics tr", /^above 7[\d,]+100 %$/);
    await d.shows(".metrics .dropped", "Not recorded: 1 request");
    await d.screenshot("function-metrics");
  });

  const setAside = (id: string) => ({ args: [`-Dbad-records.${id}.dir=bad`, `-Dbad-records.${id}.max-per-hour=-1`] });
  scenario("follows a link that is opened before the first paint", "healthy", {}, async (d) => {
    await d.page.addInitScript(() => {
      const follow = () => document.querySelector("nav") && location.assign("#view=attempts");
      new MutationObserver(follow).observe(document, { childList: true, subtree: true });
    });
    await d.page.reload();
    await d.shows('nav a[aria-current="page"]', "Attempts");
  });

  scenario("shows the balance of a call and of an operator", "tables", setAside("visits-references"), async (d) => {
    await d.page.evaluate(() => location.assign("#call=visits"));
    await d.shows(".balance tr", /^set aside after an error lost.*with its error\.[1-9][\d,]*$/);
    await d.screenshot("balance");
    await d.page.evaluate(() => location.assign("#operator=visits-references"));
    await d.shows(".panel h2", "visits-references");
    await d.shows(".balance tr", /^in[1-9][\d,]*$/);
    await d.shows(".balance tr", /^out[1-9][\d,]*$/);
    await d.shows(".balance tr", /^set aside after an error lost/);
  });

  scenario("shows a call as one node with the problems of its parts", "tables", setAside("visits-references"), async (d) => {
    const visits = d.page.locator(".call", { hasText: /^visits/ });
    const parts = visits.locator(".part");
    await d.shows('.node[data-mark="failing"]', /^visits.*\d+ skipped$/);
    assert.equal(await d.page.locator(".node").count(), 27);
    assert.equal(await d.page.locator(".part, .stage, .panel").count(), 0);
    await d.shows(".node", /^pages31 rows/);
    await d.screenshot("tables");

    await d.press("Parts of visits");
    await d.shows(".part:has(.icon.error)", /^…-references$/);
    assert.deepEqual(await parts.allInnerTexts(), ["…-references", "…-references.bad-records", "visits", "…-results"]);
    await d.page.keyboard.press("Enter");
    await parts.first().waitFor({ state: "detached" });

    await d.page.getByLabel("Find a node").fill("by-status-3");
    await d.page.keyboard.press("Enter");
    await d.shows(".panel h2", "by-status-3");
    const related = await d.page.locator(".call:not(.faded) .node .name").allInnerTexts();
    assert.deepEqual(related.sort(), ["by-status-3", "clicks", "pages", "paths", "report-3", "users", "visits"]);
    await d.page.getByTitle("Sample the records from visits").click();
    await d.shows(".panel h2", "visits-results → by-status-3-groups");

    // A link to a part opens its call.
    await d.page.evaluate(() => location.assign("#operator=visits-results"));
    await d.shows('.part[aria-current="true"]', "…-results");
    await d.shows(".panel a", "Part of visits");
    await d.screenshot("tables-part");
  });

  scenario("browses a served table", "tables", setAside("visits-references"), async (d) => {
    await d.page.getByRole("link", { name: "State", exact: true }).click();
    const card = d.page.locator(".card", { hasText: "Browse a table" });
    const keys = card.locator("tbody td:first-child");
    await card.getByLabel("Table").selectOption("last-clicks");
    await card.getByRole("button", { name: "Show rows" }).click();
    await card.getByRole("columnheader", { name: "Row.Page" }).waitFor();
    await card.getByRole("button", { name: "Next page" }).click({ trial: true });
    const first = await keys.allInnerTexts();
    assert.deepEqual([first.length, first], [20, [...first].sort()]);
    await d.screenshot("rows");

    await card.getByRole("button", { name: "Next page" }).click();
    await keys.getByText(first[0] ?? "", { exact: true }).waitFor({ state: "detached" });
    assert.ok((await keys.first().innerText()) > (first[0] ?? ""));
    d.expectError(/status of 400/);
    await card.getByLabel("Table").selectOption("report-0");
    await card.getByLabel("Lowest").fill("north");
    await card.getByRole("button", { name: "Show rows" }).click();
    await d.shows(".problem", /^from=.*north/);
  });

  async function showRows(d: Dashboard, table: string) {
    const card = d.page.locator(".card", { hasText: "Browse a table" });
    await d.open("State");
    await card.getByLabel("Table").selectOption(table);
    await d.press("Show rows");
    await d.shows("h3", new RegExp(`^Rows of ${table}$`));
    await card.locator("tbody tr").first().waitFor();
    return card;
  }

  scenario("clears the rows when another table is chosen", "keys", {}, async (d) => {
    const card = await showRows(d, "statuses");
    await card.getByLabel("Table").selectOption("addresses");
    await card.locator("table").waitFor({ state: "detached" });
    assert.equal(await card.locator("h3").count(), 0);
  });

  scenario("clears a key's state when another operator is chosen, also if the answer is late", "keys", {}, async (d) => {
    await d.open("State");
    const card = d.page.locator(".card", { hasText: "Look up a key" });
    await card.getByLabel("Operator").selectOption("enrich");
    await card.getByLabel("Key", { exact: true }).fill("user-1");
    await d.press("Look up");
    await d.shows("h3", /^Key user-1 of enrich$/);
    await card.locator("pre, .empty").waitFor();
    await card.getByLabel("Operator").selectOption("addresses");
    await card.locator("pre, .empty").waitFor({ state: "detached" });

    const held = new Promise<Route>((hold) => d.page.route("**/weir/state/addresses?*", hold));
    await d.press("Look up");
    const request = await held;
    await card.getByLabel("Operator").selectOption("enrich");
    await request.fulfill({ json: { found: true, states: { rows: "of addresses" } } });
    await d.page.waitForResponse("**/weir/status");
    assert.equal(await card.locator("h3, pre, .empty").count(), 0);
  });

  scenario("offers a prefix only for a key with fields", "keys", {}, async (d) => {
    const card = await showRows(d, "addresses");
    assert.equal(await card.getByLabel("Prefix").count(), 0);
    await card.getByLabel("Table").selectOption("visits");
    await card.getByPlaceholder("Prefix: [Page, Status]").fill('["/page/7"]');
    await d.press("Show rows");
    await d.shows("h3", 'Rows of visits, with the prefix ["/page/7"]');
    await card.locator("tbody tr").first().waitFor();
    assert.deepEqual([...new Set(await card.locator("tbody td:first-child").allInnerTexts())], ["/page/7"]);
  });

  scenario("keeps the values of a long key in view", "keys", {}, async (d) => {
    const card = await showRows(d, "addresses");
    const frame = await card.boundingBox();
    const column = await card.getByRole("columnheader", { name: "Row.Page" }).boundingBox();
    assert.ok(frame && column && column.x + column.width <= frame.x + frame.width, "the values are out of view");
    await d.screenshot("long-keys");
  });

  scenario("explains that a job is gone while its state is shown", "keys", {}, async (d, job) => {
    const card = await showRows(d, "statuses");
    d.expectError(connectionError);
    await job.kill();
    await d.shows(".note", "The rows are not updated until the job answers again.");
    assert.equal(await card.locator(".problem").count(), 0);
    await d.press("Look up");
    await d.shows(".problem", /^The job does not answer\.$/);
  });

  scenario("explains the difference between in and out", "keys", {}, async (d) => {
    await d.page.evaluate(() => location.assign("#operator=failed"));
    await d.shows(".balance tr", /^filtered out intended.*[1-9][\d,]*$/);
    await d.page.evaluate(() => location.assign("#operator=statuses"));
    await d.shows(".balance .explanation", "A served table has no output.");
    await d.page.evaluate(() => location.assign("#operator=count"));
    await d.shows(".balance .explanation", "Out counts the results of windows.");
  });

  scenario("names the causes of late records and their remedies", "late", {}, async (d) => {
    await d.page.evaluate(() => location.assign("#operator=count"));
    await d.shows(".balance tr", /^dropped as late lost.*out of order, raise the bound.*[1-9][\d,]*$/);
  });

  scenario("refuses an unusable directory, and keeps the job running", "healthy", {}, async (d, job) => {
    writeFileSync(join(job.directory, "file"), "");
    await d.enterDirectory("Stop…", join(job.directory, "file", "savepoints"));
    await d.press("Stop the job");
    await d.shows(".notice", /The stop failed: .*the job keeps running/);
    d.expectError(/status of 400/);
    await d.enterDirectory("Savepoint…", "~/sp");
    await d.press("Take the savepoint");
    await d.shows(".notice", /The savepoint failed: .*write the absolute path/);
    assert.ok(!existsSync(join(job.directory, "~")));
    await d.press("Checkpoint");
    await d.shows(".notice", /Checkpoint \d+ is complete/);
    await d.shows(".top .note", "0 restarts");
  });

  scenario(
    "distinguishes snapshots with one number, and has no result for one that is cut off",
    "healthy",
    {},
    async (d, job) => {
      // A real job reuses a number only if a stop fails after its trial write.
      const common = { duration: 5, bytes: 0, "full-bytes": 0, subtasks: 6, acknowledged: 0, stages: [] };
      const snapshots = [
        { ...common, id: 3, triggered: 3000, savepoint: false, state: "in progress" },
        { ...common, id: 2, triggered: 2000, savepoint: false, state: "completed" },
        { ...common, id: 2, triggered: 1000, savepoint: true, state: "failed", failure: "the disk is full" },
      ];
      await d.page.route("**/weir/snapshots", (route) => route.fulfill({ json: { snapshots } }));
      await d.open("Checkpoints");
      await d.press("Savepoint 2, failed");
      await d.shows(".card", /^Savepoint 2 failed.*the disk is full/);
      assert.equal(await d.page.locator('.snapshots [aria-pressed="true"]').count(), 1);
      d.expectError(connectionError);
      await job.kill();
      await d.press("Checkpoint 3, result unknown");
    },
  );

  scenario("lists the savepoint of a stop as completed", "healthy", {}, async (d, job) => {
    await d.open("Checkpoints");
    await d.shows(".snapshots button");
    d.expectError(connectionError);
    await d.enterDirectory("Stop…", join(job.directory, "savepoints"));
    await d.page.getByLabel("Drain first").check();
    await d.press("Drain and stop");
    await job.exited;
    await d.shows(".stale");
    await d.shows("h2", /^Savepoint \d+ completed$/);
  });

  scenario("does not claim that a drained job has read all its input", "healthy", {}, async (d, job) => {
    // The job keeps answering until a client has fetched the result of the drain, and this one never does.
    await d.page.route("**/savepoints/*", (route) => route.fulfill({ json: { status: { id: "IN_PROGRESS" } } }));
    d.expectError(connectionError);
    await d.enterDirectory("Stop…", join(job.directory, "savepoints"));
    await d.page.getByLabel("Drain first").check();
    await d.press("Drain and stop");
    await d.showsHealth(/^Finished: the input has ended, or the job was drained$/);
  });

  scenario("marks the figures of a frozen job as old", "healthy", {}, async (d, job) => {
    await d.shows(".job:not(.stale)");
    job.signal("SIGSTOP");
    await d.showsHealth(/^No answer: the figures below are \d+ s old$/);
    await d.shows(".stale .node");
    await d.screenshot("frozen");
    job.signal("SIGCONT");
    await d.shows(".job:not(.stale)");
  });

  scenario("scrolls to the details in a narrow window", "healthy", {}, async (d) => {
    await d.page.setViewportSize({ width: 800, height: 900 });
    const node = d.page.locator(".node", { hasText: "enrich" });
    for (const target of [node, node, d.page.getByTitle("Sample the records from clicks to enrich")]) {
      await d.page.evaluate(() => scrollTo(0, 0));
      await target.click();
      await d.showsAtTop(".panel h2");
    }
    await d.shows(".panel h2", "clicks → enrich");
  });

  scenario("claims no stored state without a checkpoint", "healthy", { args: ["--checkpoint-interval", "0"] }, async (d) => {
    await d.open("State");
    await d.shows(".card .note", /^This process has completed no checkpoint; .* of memory in use$/);
  });

  scenario("keeps the chosen subtask when the pointer crosses the columns", "healthy", {}, async (d) => {
    const select = d.page.locator(".subtasks select");
    await select.selectOption("1");
    await d.page.locator(".strip .cell").first().hover();
    await d.shows(".strip .cell.chosen:first-child");
    await d.page.locator("h1").hover();
    await d.shows(".strip .cell.chosen:last-child");
    assert.equal(await select.inputValue(), "1");
  });

  scenario("reports a link to an unknown operator", "healthy", {}, async (d) => {
    await d.page.evaluate(() => location.assign("#operator=removed"));
    await d.shows(".panel", "This job has no operator removed.");
    assert.equal(await d.page.locator('.node[aria-current="true"], .balance').count(), 0);
  });

  scenario("keeps the stages of a job that sets records aside", "healthy", setAside("enrich"), async (d) => {
    await d.page.getByLabel("Parts of enrich").press("Space");
    await d.shows(".part", "enrich.bad-records");
    assert.deepEqual([await d.page.locator(".stage").count(), await d.page.locator(".node").count()], [3, 6]);
    await d.screenshot("set-aside");
  });

  scenario("names a hot key", "hot-key", { args: ["-p", "4"] }, async (d) => {
    await d.showsHealth(/^Falling behind: enrich is busy \d+ % on subtask \d, which gets \d+ % of the records$/);
    await d.shows(".health .advice", "A hot key is likely");
    await d.page.locator(".node", { hasText: "enrich" }).click();
    await d.screenshot("hot-key");
    await d.open("Charts");
    await d.shows(".chart canvas");
    await d.screenshot("charts");
  });

  scenario("shows a healthy job and its records", "healthy", {}, async (d) => {
    await d.showsHealth(/^Healthy: [\d,]+ records\/s, \d+ s behind, last checkpoint \d+ s ago$/);
    await d.shows(".edge", /^[1-9][\d,.]*\/s hash$/);
    await d.screenshot("healthy");

    await d.page.getByTitle("Sample the records from clicks to enrich").press("Enter");
    await d.shows(".sample pre", "<b>sale</b>");
    assert.equal(await d.page.locator(".sample b").count(), 0);
    await d.press("Pause");
    await d.shows("button", "Resume");
    await d.screenshot("sample");

    await d.open("Charts");
    await d.shows(".u-legend", /in[1-9][\d,.]*\/s/);
    await d.open("State");
    await d.shows("tr", /^enrich.*\d k?B$/);
    await d.screenshot("state");

    await d.press("Switch between light and dark");
    await d.shows('html[style*="color-scheme: dark"]');
    await d.page.evaluate(() => localStorage.clear()); // A later job may get the same port.
  });

  scenario("takes a checkpoint and a savepoint, and stops the job", "healthy", {}, async (d, job) => {
    const savepoints = join(job.directory, "savepoints");
    const notADirectory = join(job.directory, "file");
    writeFileSync(notADirectory, "");
    const submit = async (opener: string, directory: string, button: string) => {
      await d.enterDirectory(opener, directory);
      await d.screenshot(`dialog-${opener.slice(0, -1).toLowerCase()}`);
      await d.press(button);
    };
    const assertStored = async () => {
      const path = (await d.page.locator(".notice .path").innerText()).replace("file://", "");
      assert.ok(path.startsWith(savepoints) && existsSync(join(path, "_metadata")), `${path} is not a savepoint`);
    };

    await d.open("Checkpoints");
    await d.press("Checkpoint");
    await d.shows(".notice", /Checkpoint \d+ is complete/);
    await submit("Savepoint…", notADirectory, "Take the savepoint");
    await d.shows(".notice", /The savepoint failed: .*not a directory/);
    d.expectError(connectionError);
    await d.page.route("**/savepoints/*", (route) => route.abort("connectionrefused"), { times: 1 }); // One poll is lost.
    await submit("Savepoint…", savepoints, "Take the savepoint");
    await d.shows(".notice", "The savepoint is complete");
    await assertStored();
    await d.page.getByRole("button", { name: /^Savepoint \d+, completed$/ }).click();
    await d.shows(".card", /Savepoint \d+ completed.*enrich2 of 2/);
    await d.screenshot("checkpoints");

    await submit("Stop…", savepoints, "Stop the job");
    await d.shows(".notice", "The job has stopped");
    await assertStored();
    assert.deepEqual(await job.exited, [0, null]);
    await d.shows(".stale");
    await d.showsHealth(/^Stopped: /);
    await d.screenshot("stopped");
  });

  scenario("draws a flame graph, unless inspection is off", "busy", {}, async (d) => {
    await d.showsHealth(/records\/s|is busy/);
    await d.page.locator(".node", { hasText: "enrich" }).click();
    await d.press("Record 5 s");
    await d.shows(".flame button", "main.fingerprint");
    await d.screenshot("flame-graph");
    await d.press("main.fingerprint");
    await d.shows('.flame button[style*="width: 100%"]', "main.fingerprint");

    // A real job would have to run on Flink for this.
    await d.page.route("**/weir/status", async (route) => {
      await route.fulfill({ json: { ...(await (await route.fetch()).json()), inspection: false } });
    });
    await d.page.locator(".edge").first().click();
    await d.shows(".panel", "not available on Flink");
    await d.screenshot("inspection-off");
    await d.page.unrouteAll({ behavior: "wait" });
  });

  it("keeps the figures of a job that is gone, and follows its next process, behind a path prefix", async (t) => {
    let job = await Job.start(t, "healthy");
    await Dashboard.use(context, (await proxy(t, () => job)) + job.fragment, async (d) => {
      await d.showsHealth(/^Healthy: [\d,]+ records/);
      writeFileSync(join(job.directory, "file"), "");
      await d.enterDirectory("Stop…", join(job.directory, "file"));
      await d.press("Stop the job");
      await d.shows(".notice", "The stop failed");
      d.expectError(connectionError);
      await job.kill();
      await d.showsHealth(/^Gone: the job has not answered for \d+ s$/);
      await d.shows(".stale .node", "enrich");
      assert.ok(await d.page.getByRole("button", { name: "Stop…" }).isDisabled());
      await d.screenshot("gone");
      job = await Job.start(t, "healthy", { args: ["-p", "1"], env: { XDG_RUNTIME_DIR: job.directory } });
      await d.shows(".job:not(.stale) .head", "×1");
      assert.equal(await d.page.locator(".notice").count(), 0, "the notice of the old process remains");
      await d.press("Checkpoint");
      await d.shows(".notice", /Checkpoint \d+ is complete/);
    });
  });

  scenario(
    "shows a restarting job and its error",
    "failing",
    { args: ["-Drestart-strategy.exponential-delay.initial-backoff=5s"] },
    async (d) => {
      await d.open("Attempts");
      await d.showsHealth(/^(Restarting after a failure: .*no campaign for <b>sale<\/b>|Unstable: )/);
      await d.shows(".top .badge", "restarting");
      await d.shows(".failure pre", "no campaign for <b>sale</b>");
      assert.equal(await d.page.locator(".health b, .failure b").count(), 0);
      await d.screenshot("restarting");
    },
  );

  const token = "a-token-for-the-browser-tests";
  scenario("asks for the token", "healthy", { env: { WEIR_HTTP_TOKEN: token } }, async (d) => {
    d.expectError(/status of 401/);
    await d.shows(".token input:focus");
    await d.page.keyboard.type("wrong");
    await d.press("Sign in");
    await d.shows(".token", "rejected");
    await d.shows(".token input:focus");
    await d.screenshot("token");
    await d.page.getByLabel("Token").fill(token);
    await d.press("Sign in");
    await d.shows(".node", "enrich");
    await d.page.reload();
    await d.press("Checkpoint");
    await d.shows(".notice", /Checkpoint \d+ is complete/);
  });

  it("takes the token from a link, and sends it only as a credential", async (t) => {
    const job = await Job.start(t, "healthy");
    const generated = job.fragment.replace("#token=", "");
    await Dashboard.use(context, `${job.url}/`, async (d) => {
      d.expectError(/status of 401/);
      const sent: string[] = [];
      d.page.on("request", (r) => sent.push(`${r.url()} ${r.headers().referer}`));
      await d.shows(".token", "weir dashboard");
      await d.page.goto(`${job.link}&view=attempts`);
      await d.shows("nav a[aria-current]", "Attempts");
      assert.equal(d.page.url(), `${job.url}/#view=attempts`);
      await d.page.reload();
      await d.shows("nav a[aria-current]", "Attempts");
      const seen = [...sent, ...job.log];
      assert.deepEqual(
        seen.filter((line) => line.includes(generated)),
        [],
      );
    });
  });

  it("leaves the token form when the next process needs no token", async (t) => {
    let job = await Job.start(t, "healthy");
    await Dashboard.use(context, await proxy(t, () => job), async (d) => {
      d.expectError(/status of 401/);
      d.expectError(connectionError);
      await d.shows(".token");
      await job.kill();
      job = await Job.start(t, "healthy", { args: ["-Dhttp.authentication=none"] });
      await d.shows(".node", "enrich");
    });
  });

  scenario("fits a parallelism of 128", "hot-key", { args: ["-p", "128", "--checkpoint-interval", "1min"] }, async (d) => {
    await d.page.locator(".node", { hasText: "enrich" }).click();
    await d.shows(".subtasks h3", "128 subtasks");
    await d.shows(".strip-row", /^Busy[1-9]\d+ %$/);
    assert.equal(await d.page.locator(".strip .busy").count(), 128);
    assert.ok(await d.page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), "the page scrolls sideways");
    await d.screenshot("parallelism-128");
  });
});
