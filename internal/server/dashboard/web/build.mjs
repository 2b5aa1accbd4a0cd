// Builds the dashboard into the directory given as the argument. The output depends only on the
// source and on the locked packages.
import { createHash } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { build } from "esbuild";

const out = process.argv[2];
if (!out) throw new Error("usage: node build.mjs DIRECTORY");

const { outputFiles, metafile } = await build({
  entryPoints: ["src/main.tsx"],
  outdir: out,
  write: false,
  metafile: true,
  bundle: true,
  minify: true,
  format: "esm",
  target: "es2022",
  legalComments: "none",
});

/** Returns the licenses of the bundled packages. */
function licenses() {
  const bundled = Object.keys(metafile.inputs).flatMap((path) => path.match(/^node_modules\/(@[^/]+\/)?[^/]+/)?.[0] ?? []);
  // The build of dagre contains graphlib.
  const directories = [...new Set([...bundled, "node_modules/@dagrejs/graphlib"])].sort();
  const notices = directories.map((directory) => {
    const { name, version } = JSON.parse(readFileSync(join(directory, "package.json"), "utf8"));
    const file = readdirSync(directory).find((name) => /^licen[cs]e/i.test(name));
    if (!file) throw new Error(`${name} has no license file`);
    return `${name} ${version}\n\n${readFileSync(join(directory, file), "utf8").replaceAll("\r", "").trim()}\n`;
  });
  return ["The Weir dashboard contains these libraries.\n", ...notices].join(`\n${"-".repeat(72)}\n`);
}

const assets = {
  "app.js": outputFiles.find((f) => f.path.endsWith(".js")).text,
  "app.css": outputFiles.find((f) => f.path.endsWith(".css")).text,
  "icon.svg": readFileSync("src/icon.svg", "utf8"),
  "licenses.txt": licenses(),
};
rmSync(join(out, "assets"), { recursive: true, force: true });
mkdirSync(join(out, "assets"), { recursive: true });
let page = readFileSync("src/index.html", "utf8");
for (const [name, text] of Object.entries(assets)) {
  const hash = createHash("sha256").update(text).digest("hex").slice(0, 12);
  const path = `assets/${name.replace(".", `-${hash}.`)}`;
  writeFileSync(join(out, path), text);
  page = page.replaceAll(`"${name}"`, `"${path}"`);
}
writeFileSync(join(out, "index.html"), page);
