// nginx on loopback, as a reverse proxy in front of a console.
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import net from "node:net";
import path from "node:path";
import { ROOT } from "./setup.mjs";
import { waitFor } from "./wait.mjs";

async function freePort() {
  const server = net.createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address();
  await once(server.close(), "close");
  return port;
}

/** Sends `prefix` to `target`, and returns the proxy's origin. It stops with the cluster. */
export async function startNginx(cluster, prefix, target) {
  const names = [path.join(ROOT, "build/nginx/nginx"), "nginx"];
  const program = names.find((name) => spawnSync(name, ["-v"]).status === 0);
  if (!program) throw new Error("nginx is missing: run tools/install nginx");
  const home = fs.mkdtempSync(path.join(cluster.directory, "nginx-"));
  const address = `127.0.0.1:${await freePort()}`;
  const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
  const configuration = `
    daemon off; master_process off; pid ${home}/pid; error_log stderr; events {}
    http {
      access_log off; ${temporary.map((kind) => `${kind}_temp_path ${home}/${kind};`).join(" ")}
      server {
        listen ${address};
        location / { return 404; }
        location ${prefix}/ { proxy_pass ${target}; proxy_set_header Host $http_host; }
      }
    }`;
  fs.writeFileSync(path.join(home, "nginx.conf"), configuration);
  const child = spawn(program, ["-e", "stderr", "-p", home, "-c", "nginx.conf"], {
    stdio: "inherit",
  });
  cluster.clients.push({ stop: () => child.kill() });
  await waitFor("nginx", () => fetch(`http://${address}/`).catch(() => null));
  return `http://${address}`;
}
