// Prints the stack of the main thread when its event loop has stopped. That needs a thread of its own, which pauses the main thread.

import { writeSync } from "node:fs";
import { Session } from "node:inspector";
import { isMainThread, Worker, workerData } from "node:worker_threads";

const FROZEN_MS = 5000;

export function startWatchdog() {
  const beats = new Int32Array(new SharedArrayBuffer(4));
  setInterval(() => Atomics.add(beats, 0, 1), 250).unref();
  new Worker(new URL(import.meta.url), { workerData: beats }).unref();
}

function printStack() {
  const session = new Session();
  const files = new Map();
  session.connectToMainThread();
  session.on("Debugger.scriptParsed", ({ params }) => files.set(params.scriptId, params.url.replace(/^.*\/(node_modules|node)\//, "")));
  session.once("Debugger.paused", ({ params }) => {
    const frames = params.callFrames.map(({ functionName, location }) => `  ${functionName || "(anonymous)"} (${files.get(location.scriptId)}:${location.lineNumber + 1})`);
    writeSync(2, `Timeout: the event loop has stopped.\n${frames.slice(0, 20).join("\n")}\n`);
    session.post("Debugger.resume", () => session.disconnect());
  });
  session.post("Debugger.enable", () => session.post("Debugger.pause"));
}

if (!isMainThread) {
  let [last, since] = [0, Date.now()];
  setInterval(() => {
    const beat = Atomics.load(workerData, 0);
    if (beat !== last) [last, since] = [beat, Date.now()];
    if (Date.now() - since > FROZEN_MS) {
      since = Infinity;
      printStack();
    }
  }, 250);
}
