// Runs `rollproof` commands. Each is a new process, whose file system is in memory.
import instantiate from "rollproof-wasm";

const ROOT = "/work";
/** The shortest time between two progress messages, in milliseconds. */
const PROGRESS_INTERVAL = 100;

self.onmessage = async ({ data }) => {
  try {
    self.postMessage({ result: await run(data) });
  } catch (error) {
    self.postMessage({ error: String(error?.message ?? error) });
  }
};

async function run({ module, args, files, cwd = ".", stdin = "" }) {
  const { FS, callMain } = await instantiate({
    thisProgram: "rollproof",
    noFSInit: true,
    instantiateWasm(imports, receive) {
      receive(new WebAssembly.Instance(module, imports), module);
    },
  });
  const printed = { stdout: "", stderr: "", output: "" };
  const printer = (stream) => {
    const decoder = new TextDecoder();
    return (bytes) => {
      const text = decoder.decode(bytes, { stream: true });
      printed[stream] += text;
      printed.output += text;
    };
  };
  FS.writeFile("/tmp/stdin", stdin);
  // The first three open files are the standard streams.
  FS.open("/tmp/stdin", "r");
  FS.open(device(FS, "out", printer("stdout")), "w");
  FS.open(device(FS, "err", printer("stderr")), "w");
  device(FS, "progress", progressReporter());

  FS.mkdirTree(`${ROOT}/${cwd}`);
  for (const [path, content] of files) {
    FS.mkdirTree(`${ROOT}/${path}`.replace(/\/[^/]*$/, ""));
    FS.writeFile(`${ROOT}/${path}`, content);
  }
  FS.chdir(`${ROOT}/${cwd}`);
  try {
    const code = callMain(args);
    return { code, ...printed, files: new Map(readTree(FS, "")) };
  } catch (cause) {
    // A panic or a failed allocation has printed its reason.
    throw new Error(printed.stderr.trim() || cause.message, { cause });
  }
}

let devices = 0;

/** Creates `/dev/NAME`, which passes what is written to `receive`. */
function device(FS, name, receive) {
  const USER_MAJOR = 100;
  const id = FS.makedev(USER_MAJOR, (devices = (devices + 1) % 256));
  FS.registerDevice(id, {
    open(stream) {
      stream.seekable = false;
    },
    write(_stream, buffer, offset, length) {
      receive(buffer.slice(offset, offset + length));
      return length;
    },
  });
  FS.mkdev(`/dev/${name}`, id);
  return `/dev/${name}`;
}

function progressReporter() {
  let last = 0;
  return (bytes) => {
    if (performance.now() - last < PROGRESS_INTERVAL) return;
    last = performance.now();
    const [done, total, ...stage] = new TextDecoder().decode(bytes).split(" ");
    self.postMessage({ progress: { stage: stage.join(" "), done: Number(done), total: Number(total) } });
  };
}

function* readTree(FS, folder) {
  for (const name of FS.readdir(`${ROOT}/${folder}`)) {
    if (name === "." || name === "..") continue;
    const path = `${ROOT}/${folder}${name}`;
    if (FS.isDir(FS.lstat(path).mode)) yield* readTree(FS, `${folder}${name}/`);
    else yield [folder + name, FS.readFile(path)];
  }
}
