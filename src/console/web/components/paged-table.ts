// A table that the server pages, sorts and searches. Its state is in the URL's query.

import { type Answer, api, apiUrl } from "../lib/api";
import { common } from "../lib/common.texts";
import { type Child, h } from "../lib/dom";
import { withPrefix } from "../lib/prefix";
import type { Page } from "../lib/router";
import type { Query } from "../lib/url";
import { button, linkButton } from "./button";
import { icon } from "./icon";
import { load, type View } from "./load";
import { type EmptyOptions, emptyState } from "./notice";
import { type Column, grid, pager, type Paging } from "./table";

interface PagedTableOptions<Row> {
  label: string;
  /** The API's path, and the answer's field that holds the rows. */
  path: string;
  field: string;
  columns: readonly Column<Row>[];
  empty: EmptyOptions;
  /** The order until the user picks one. */
  sort?: string;
  /** More parameters, read at each request. */
  query?: () => Query;
  /** Controls beside the search box. */
  toolbar?: Child;
  /** Goes before the names in the URL's query, for a page with several tables. */
  prefix?: string;
  everyMs?: number;
  secondary?: boolean;
  /** Is called with each answer before its rows are shown. */
  onAnswer?: (rows: Row[], answer: Answer) => void;
}

type ListAnswer = { page: Paging } & Record<string, unknown>;

const PAGE_SIZES = [25, 50, 100, 500];
const DEFAULT_PAGE_SIZE = 50;
const SEARCH_DELAY_MS = 200;

export function pagedTable<Row>(page: Page, options: PagedTableOptions<Row>): View {
  const { label, path, prefix = "" } = options;
  const read = (name: string) => page.query(prefix + name);
  const sort = () => read("sort") ?? options.sort ?? null;
  const filter = () => ({ ...options.query?.(), sort: sort(), q: read("q") });
  const pageSize = () => PAGE_SIZES.find((size) => String(size) === read("pageSize"));
  const pageNumber = () => Number(/^[1-9]\d{0,5}$/.exec(read("page") ?? "")?.[0] ?? 1);

  function change(name: string, value: string | number): void {
    page.setQuery({ [`${prefix}page`]: null, [prefix + name]: value });
    view.refresh();
  }

  async function fetchRows(signal: AbortSignal): Promise<ListAnswer & Answer> {
    csv.href = withPrefix(apiUrl(path, { ...filter(), format: "csv" }));
    const get = (number: number) => {
      const query = { ...filter(), page: number, pageSize: pageSize() ?? DEFAULT_PAGE_SIZE };
      return api.get<ListAnswer>(path, { query, signal });
    };
    const answer = await get(pageNumber());
    const lastPage = Math.max(1, Math.ceil(answer.page.total / answer.page.size));
    if (answer.page.number <= lastPage) return answer;
    page.setQuery({ [`${prefix}page`]: lastPage });
    return get(lastPage);
  }

  function noRows(): HTMLElement {
    const wanted = read("q");
    if (!wanted) return emptyState(options.empty);
    const action = button(common.clearSearch, () => {
      search.value = "";
      search.focus();
      change("q", "");
    });
    const title = common.noMatch(wanted);
    return emptyState({ icon: "search", title, hint: common.noMatchHint, action });
  }

  function sizeChooser(current: number): HTMLElement {
    const sizes = PAGE_SIZES.map((size) => h("option", { selected: size === current }, size));
    const select = h("select", { "aria-label": common.rowsPerPage }, sizes);
    select.addEventListener("change", () => change("pageSize", select.value));
    return select;
  }

  function render(answer: ListAnswer & Answer): Child {
    const rows = (answer[options.field] ?? []) as Row[];
    options.onAnswer?.(rows, answer);
    if (rows.length === 0) return noRows();
    return h(
      "div",
      { class: "table" },
      grid({ label, columns: options.columns, rows }, sort(), (next) => change("sort", next)),
      pager(label, answer.page, (to) => change("page", to), sizeChooser(answer.page.size)),
    );
  }

  let typing: number | undefined;
  const search = h("input", {
    type: "search",
    value: read("q"),
    maxlength: 255,
    placeholder: common.search,
    "aria-label": common.searchIn(label),
    "aria-keyshortcuts": "/",
    oninput() {
      clearTimeout(typing);
      typing = setTimeout(() => change("q", search.value.trim()), SEARCH_DELAY_MS);
    },
  });
  const csv = linkButton(common.exportCsv, "", { icon: "download", kind: "quiet" });
  csv.download = `${options.field}.csv`;
  const { everyMs, secondary } = options;
  const view = load(page, { fetch: fetchRows, render, everyMs, secondary });
  const shortcut = h("kbd", { "aria-hidden": true }, "/");
  const searchBox = h("div", { class: "search" }, icon("search"), search, shortcut);
  const toolbar = h("div", { class: "toolbar" }, searchBox, options.toolbar, csv);
  const element = h("div", { class: "card paged-table" }, toolbar, view.element);
  return { element, refresh: view.refresh };
}
