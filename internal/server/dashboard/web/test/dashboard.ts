import assert from "node:assert/strict";
import { join } from "node:path";
import type { BrowserContext, Page } from "playwright-core";

/** Every wait ends as soon as its condition holds. This limit allows for a saturated machine. */
const timeout = 120_000;

export const viewport = { width: 1360, height: 800 };

/** The dashboard in a browser tab. */
export class Dashboard {
  private readonly errors: string[] = [];
  private readonly expected: RegExp[] = [];

  private constructor(readonly page: Page) {}

  /** Runs body with a new tab, and then fails if the tab has logged an error or has left the URL's prefix. */
  static async use(context: BrowserContext, url: string, body: (dashboard: Dashboard) => Promise<void>) {
    // The tabs of a context share a window, and opening one of them corrupts the screenshot of another.
    const separate = process.env.SCREENSHOTS ? await context.browser()?.newPage({ viewport }) : undefined;
    const page = separate ?? (await context.newPage());
    const dashboard = new Dashboard(page);
    page.setDefaultTimeout(timeout);
    page.on("pageerror", (error) => dashboard.errors.push(String(error.stack)));
    page.on("console", (message) => ["error", "warning"].includes(message.type()) && dashboard.errors.push(message.text()));
    const [prefix = url] = url.split("#");
    page.on("request", (request) => request.url().startsWith(prefix) || dashboard.errors.push(`a request for ${request.url()}`));
    try {
      await page.goto(url);
      await body(dashboard);
      assert.deepEqual(
        dashboard.errors.filter((error) => !dashboard.expected.some((pattern) => pattern.test(error))),
        [],
      );
    } catch (cause) {
      const text = await page.locator("body").innerText();
      throw new Error(`${cause}\nThe console:\n${[...new Set(dashboard.errors)].join("\n")}\nThe page:\n${text}`, { cause });
    } finally {
      await page.close();
    }
  }

  /** Allows an error in the console. The browser itself logs each failed request there. */
  expectError(pattern: RegExp) {
    this.expected.push(pattern);
  }

  async shows(selector: string, hasText: string | RegExp = "") {
    await this.page.locator(selector, { hasText }).first().waitFor();
  }

  async showsHealth(sentence: RegExp) {
    await this.shows(".health .summary", sentence);
  }

  /** Waits until the graph's frame shows at least so many rates whole and at a readable size, and the page fits the width. */
  async showsRates(least: number) {
    await this.page.waitForFunction((least) => {
      const frame = document.querySelector(".graph")?.getBoundingClientRect();
      const readable = Array.from(document.querySelectorAll(".edge")).filter((edge) => {
        const style = getComputedStyle(edge);
        const box = edge.getBoundingClientRect();
        const inside =
          frame && frame.left <= box.left && box.right <= frame.right && frame.top <= box.top && box.bottom <= frame.bottom;
        return inside && style.visibility === "visible" && Number.parseFloat(style.fontSize) * edge.currentCSSZoom >= 9.5;
      });
      return readable.length >= least && document.documentElement.scrollWidth <= innerWidth;
    }, least);
  }

  /** Waits until the top of the first matching element is in the upper half of the window. */
  async showsAtTop(selector: string) {
    await this.page.waitForFunction((selector) => {
      const box = document.querySelector(selector)?.getBoundingClientRect();
      return box && box.top >= 0 && box.top < innerHeight / 2;
    }, selector);
  }

  /** Opens the dialog of a savepoint or a stop, and enters the directory. */
  async enterDirectory(opener: string, directory: string) {
    await this.press(opener);
    await this.page.getByLabel("Directory").fill(directory);
  }

  async press(name: string) {
    await this.page.getByRole("button", { name, exact: true }).click();
  }

  async open(view: string) {
    await this.page.locator("nav a", { hasText: view }).click();
  }

  async screenshot(name: string) {
    const directory = process.env.SCREENSHOTS;
    if (!directory) return;
    for (const colorScheme of ["dark", "light"] as const) {
      await this.page.emulateMedia({ colorScheme });
      await this.page.screenshot({ path: join(directory, `${name}-${colorScheme}.png`), fullPage: true });
    }
  }
}
