import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { TestContext } from "node:test";

/** scripts/dashboard.sh creates this directory, builds testjob into it, and removes it. */
const work = process.env.WORK ?? "";

export interface JobOptions {
  args?: string[];
  env?: Record<string, string>;
}

/** A process of the program in internal/testutil/testjob. */
export class Job {
  url = "";
  /** The link that a terminal would show. It has the token if the job has generated it. */
  link = "";
  fragment = "";
  readonly log: string[] = [];
  readonly directory = mkdtempSync(join(work, "job-"));
  readonly exited: Promise<unknown[]>;
  private readonly child: ChildProcess;

  /** Returns when the job's server is listening. The process ends with the test. */
  static async start(t: TestContext, scenario: string, options: JobOptions = {}): Promise<Job> {
    const job = new Job(scenario, options);
    t.after(() => job.kill());
    await job.listening();
    return job;
  }

  private constructor(scenario: string, { args = [], env }: JobOptions) {
    const flags = "run --http 127.0.0.1:0 -p 2 --checkpoint-interval 2s --log-format json --log-level info".split(" ");
    this.child = spawn(join(work, "testjob"), [...flags, "--checkpoint-dir", "checkpoints", ...args], {
      cwd: this.directory,
      env: { SCENARIO: scenario, XDG_RUNTIME_DIR: this.directory, ...env },
      stdio: ["pipe", "ignore", "pipe"],
    });
    this.exited = once(this.child, "close");
  }

  private listening() {
    return new Promise<void>((resolve, reject) => {
      this.exited.then(() => reject(new Error(`the job has exited:\n${this.log.join("\n")}`)), reject);
      if (!this.child.stderr) return;
      createInterface(this.child.stderr).on("line", (line) => {
        this.log.push(line);
        if (line.includes("requires a generated token"))
          this.fragment = `#token=${readFileSync(JSON.parse(line).file, "utf8").trim()}`;
        if (!line.includes('"msg":"listening"')) return;
        this.url = JSON.parse(line).url;
        this.link = `${this.url}/${this.fragment}`;
        resolve();
      });
    });
  }

  stopBroker() {
    this.child.stdin?.end();
  }

  signal(name: NodeJS.Signals) {
    this.child.kill(name);
  }

  async kill() {
    this.child.kill("SIGKILL");
    await this.exited;
  }
}
