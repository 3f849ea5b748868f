// Line icons on a grid of 24 units. They are decoration: the text beside them carries the meaning.

const CIRCLE = "M12 3a9 9 0 1 0 0 18 9 9 0 0 0 0-18z";
const PATHS = {
  overview: "M3 12h4l3-8 4 16 3-8h4",
  topics: "M12 3l9 5-9 5-9-5zM3 12l9 5 9-5M3 16l9 5 9-5",
  groups: "M3 9h6v6H3zM17 3h4v4h-4zM17 10h4v4h-4zM17 17h4v4h-4zM9 12h8M17 5h-4v14h4",
  message: "M3 5h18v14H3zM3 7l9 6 9-6",
  inbox: "M3 13l3-8h12l3 8v6H3zM3 13h5l1 3h6l1-3h5",
  clock: `${CIRCLE}M12 7v5l3 2`,
  transaction: "M4 8h16l-4-4M20 16H4l4 4",
  client: "M3 4h18v12H3zM8 20h8M12 16v4",
  broker: "M3 4h18v7H3zM3 13h18v7H3zM7 7.5h.1M7 16.5h.1",
  user: "M12 4a4 4 0 1 0 0 8 4 4 0 0 0 0-8zM4 21c0-8 16-8 16 0",
  audit: "M5 3h14v18H5zM9 8h6M9 12h6M9 16h3",
  rule: "M3 4h18l-7 8v6l-4 2v-8z",
  link: "M10 14l4-4M11 7l2-2a4.2 4.2 0 0 1 6 6l-2 2M13 17l-2 2a4.2 4.2 0 0 1-6-6l2-2",
  signal: "M5 19h.1M5 12a7 7 0 0 1 7 7M5 5a14 14 0 0 1 14 14",
  plug: "M9 3v5M15 3v5M6 8h12v3a6 6 0 0 1-12 0zM12 17v4",
  gauge: "M5 19a9 9 0 1 1 14 0zM12 14l4-5",
  search: "M11 4a7 7 0 1 0 0 14 7 7 0 0 0 0-14zM16 16l5 5",
  copy: "M9 9h11v11H9zM5 15H4V4h11v1",
  download: "M12 4v11M7 11l5 5 5-5M4 20h16",
  plus: "M12 5v14M5 12h14",
  edit: "M4 20l1-5L16 4l4 4L9 19zM14 6l4 4",
  trash: "M4 7h16M9 7V4h6v3M6 7l1 13h10l1-13",
  send: "M21 3L3 10l8 3 3 8zM21 3L11 13",
  refresh: "M20 4v5h-5M20 9a8.5 8.5 0 1 0 .3 5",
  rewind: "M4 4v5h5M4 9a8.5 8.5 0 1 1-.3 5",
  play: "M7 4l13 8-13 8z",
  pause: "M8 5v14M16 5v14",
  close: "M6 6l12 12M18 6L6 18",
  menu: "M4 6h16M4 12h16M4 18h16",
  left: "M15 6l-6 6 6 6",
  right: "M9 6l6 6-6 6",
  up: "M12 19V5M6 11l6-6 6 6",
  down: "M12 5v14M6 13l6 6 6-6",
  check: "M5 13l4 4L19 7",
  ok: `${CIRCLE}M8 12l3 3 5-6`,
  info: `${CIRCLE}M12 11v5M12 8h.1`,
  warning: "M12 3l10 17H2zM12 10v4M12 17h.1",
  error: `${CIRCLE}M9 9l6 6M15 9l-6 6`,
  help: `${CIRCLE}M9.5 9.5a2.5 2.5 0 1 1 3.5 2.3c-.7.4-1 1-1 1.7M12 17h.1`,
  terminal: "M5 7l5 5-5 5M12 18h7",
  logout: "M10 4H4v16h6M9 12h12M17 8l4 4-4 4",
};

export type IconName = keyof typeof PATHS;

export function icon(name: IconName): SVGElement {
  const namespace = "http://www.w3.org/2000/svg";
  const svg = document.createElementNS(namespace, "svg");
  svg.setAttribute("viewBox", "0 0 24 24");
  svg.setAttribute("class", "icon");
  svg.setAttribute("aria-hidden", "true");
  svg.appendChild(document.createElementNS(namespace, "path")).setAttribute("d", PATHS[name]);
  return svg;
}
