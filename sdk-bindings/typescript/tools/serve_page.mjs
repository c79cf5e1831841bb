/**
 * serve_page.mjs AGENT [PORT]: serves the page from this checkout, and forwards its calls to the HTTP address of a
 * running agent. Each visit rebuilds the page, so there is no need to build an agent.
 */
import { readFile } from "node:fs/promises";
import { createServer, request } from "node:http";
import { build } from "esbuild";

const [agent, port = "7600"] = process.argv.slice(2);
if (!agent) throw new Error("the HTTP address of an agent is missing, as in 127.0.0.1:7601");
const [host, agentPort] = agent.split(":");
const files = new URL("../../../server/agent/api/src/http/page/", import.meta.url);
const entry = new URL("../page/main.ts", import.meta.url).pathname;
/** The same policy as that of the agent, so that a forbidden resource fails here, too. */
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:";

/** The files of the page, with their types and contents. */
const page = new Map([
  ["/", { type: "text/html; charset=utf-8", make: () => readFile(new URL("index.html", files)) }],
  ["/page.css", { type: "text/css; charset=utf-8", make: () => readFile(new URL("page.css", files)) }],
  ["/page.js", { type: "text/javascript; charset=utf-8", make: bundle }],
]);

async function bundle() {
  const options = { bundle: true, write: false, sourcemap: "inline", format: "esm", target: "es2022" };
  const { outputFiles } = await build({ entryPoints: [entry], ...options });
  return outputFiles[0].contents;
}

createServer(async (asked, answer) => {
  const file = page.get(asked.url);
  if (file) {
    try {
      const text = await file.make();
      answer.writeHead(200, {
        "content-type": file.type,
        "content-security-policy": policy,
        "cache-control": "no-store",
      });
      answer.end(text);
    } catch (error) {
      answer.writeHead(500, { "content-type": "text/plain; charset=utf-8" }).end(String(error));
    }
    return;
  }
  const { method, url: path, headers } = asked;
  const passed = request({ host, port: agentPort, method, path, headers }, (told) => {
    answer.writeHead(told.statusCode, told.headers);
    answer.flushHeaders();
    told.on("error", () => answer.destroy()).pipe(answer);
  });
  passed.on("error", () => answer.destroy());
  answer.on("close", () => passed.destroy());
  asked.pipe(passed);
}).listen(Number(port), "127.0.0.1", () => console.log(`http://127.0.0.1:${port}/ shows the cluster of ${agent}`));
