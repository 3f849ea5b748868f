// A web server on loopback that is not the console.
import { once } from "node:events";
import http from "node:http";

/** Serves HTML by path until the tests end. Returns {url}. */
export async function servePages(pages) {
  const server = http.createServer((request, response) => {
    response.writeHead(request.url in pages ? 200 : 404, { "Content-Type": "text/html" });
    response.end(pages[request.url]);
  });
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  return { url: `http://127.0.0.1:${server.address().port}` };
}
