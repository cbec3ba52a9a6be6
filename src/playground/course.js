// A teacher's own labs: read from a zip file, and kept across reloads.
import { below, moveInto, readZip } from "./files.js";
import { read, write } from "./storage.js";

/** Where commands find the folder of the open lab. */
export const FOLDER = "course";
const SETTINGS = "lab.toml";
/** The files that define a lab, in any folder. macOS adds hidden ones to an archive. */
const LAB_FILE = /(^|\/)(lab\.toml|task\.md|(start|solution)\/[^./][^/]*)$/;

/** The labs that were opened. Each has an id as `lab`, a `title`, and the `files` of its folder as pairs. */
export const stored = () => [read("own-labs") ?? []].flat().filter((entry) => Array.isArray(entry?.files));

/** The folder of an entry of the catalog, in its place. A built-in lab has none. */
export const folderOf = (entry) => moveInto(FOLDER, entry?.files ?? []);

export const remove = (id) => write("own-labs", stored().filter(({ lab }) => lab !== id));

/** Stores the labs in a zip file, and returns them. They replace those of the same names. Throws if any is invalid. */
export async function add(zip, runner) {
  const archive = moveInto(".", await readZip(zip, (path) => LAB_FILE.test(path)));
  const settings = [...archive.keys()].filter((path) => path.endsWith(`/${SETTINGS}`));
  if (settings.length === 0) throw new Error(`it has no ${SETTINGS}; zip the teacher's lab folder, not a started lab`);
  const added = [];
  for (const path of settings.sort(new Intl.Collator("en", { numeric: true }).compare)) {
    const files = [...below(path.slice(0, -SETTINGS.length - 1), archive)].filter(([name]) => name.search(LAB_FILE) === 0);
    const { code, stdout, stderr } = await runner.run(["lab", "start", FOLDER, "lab", "-o", "json"], folderOf({ files }));
    if (code !== 0) throw new Error(`the lab of ${path.slice("./".length)} is invalid\n${stderr}`);
    const { name, title } = JSON.parse(stdout).exercise;
    if (added.some(({ lab }) => lab === `own-${name}`)) throw new Error(`two labs have the name ${name}; rename one`);
    added.push({ lab: `own-${name}`, title, files });
  }
  write("own-labs", [...stored().filter((old) => !added.some(({ lab }) => lab === old.lab)), ...added]);
  return added;
}
