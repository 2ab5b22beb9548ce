// A tracker with the few routes of Gitea's API that filing and reading a ticket need.

import { once } from "node:events";
import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";

export interface Issue {
  number: number;
  html_url: string;
  title: string;
  body: string;
  assets: { browser_download_url: string }[];
}

export interface Tracker {
  url: string;
  token: string;
  close(): void;
}

export const PROJECT = "team/broker";
export const ISSUES = `/api/v1/repos/${PROJECT}/issues`;

/** `GITEA_URL` and `GITEA_TOKEN` name a real one instead, whose project has no issue yet. */
export async function startTracker(): Promise<Tracker> {
  const { GITEA_URL: real, GITEA_TOKEN: token = "only-the-server-knows-this" } = process.env;
  if (real !== undefined) return { url: real, token, close: () => {} };
  const issues: Issue[] = [];
  let attached = Buffer.alloc(0);
  const answer = async (request: IncomingMessage): Promise<Buffer | string> => {
    const sent = new Response(await buffer(request), {
      headers: { "content-type": request.headers["content-type"] ?? "" },
    });
    if (request.headers.authorization !== `token ${token}`) throw new Error("wrong token");
    switch (`${request.method} ${request.url}`) {
      case `POST ${ISSUES}`: {
        const number = issues.length + 1;
        issues.push({
          ...((await sent.json()) as Issue),
          number,
          html_url: `${url}/${PROJECT}/issues/${number}`,
          assets: [],
        });
        return JSON.stringify(issues.at(-1));
      }
      case `POST ${ISSUES}/1/assets`:
        attached = Buffer.from(await ((await sent.formData()).get("attachment") as File).arrayBuffer());
        issues[0]?.assets.push({ browser_download_url: `${url}/attachment` });
        return "{}";
      case `GET ${ISSUES}`:
        return JSON.stringify(issues);
      case "GET /attachment":
        return attached;
      default:
        throw new Error("no such route");
    }
  };
  const server = createServer((request, response) => {
    answer(request).then(
      (body) => response.end(body),
      (error: unknown) => response.writeHead(400).end(String(error)),
    );
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { url, token, close: () => void server.close().closeAllConnections() };
}
