// The page of one mirror, rule or webhook.

import { button } from "../../components/button";
import { card, facts, pageHeader, row } from "../../components/layout";
import { load } from "../../components/load";
import { notice } from "../../components/notice";
import { text, time } from "../../components/values";
import { api } from "../../lib/api";
import { common } from "../../lib/common.texts";
import { type Child, h, rerender } from "../../lib/dom";
import type { Page } from "../../lib/router";
import { ifWritable } from "../../lib/session";
import { brokersCard, pathOf, reasonNotice, REFRESH_MS, type Status } from "./bridge";
import { type Definition, openDelete, openEdit, openPause, openRepair } from "./dialogs";
import { settingFacts } from "./settings";
import { t } from "./texts";

interface DetailOptions<S> {
  /** The figures and tables above the settings. */
  content: (status: S) => Child;
  /** Controls before those that every kind has. */
  actions?: (status: S) => Child;
}

function settingsCard({ settings }: Definition, status: Status): HTMLElement {
  return card(
    { title: common.settings },
    facts([
      ...settingFacts(settings, status),
      [t.owner, text(status.owner ?? "")],
      [t.updated, time(status.updatedMs)],
    ]),
  );
}

export function detailPage<S extends Status>(
  page: Page,
  definition: Definition,
  options: DetailOptions<S>,
): void {
  const { kind, texts } = definition;
  const name = page.param("name");
  const actions = row();
  let latest: S;
  let shownPaused: boolean | null = null;

  function ownActions(): Child {
    const [label, icon] = latest.paused
      ? ([t.resume, "play"] as const)
      : ([t.pause, "pause"] as const);
    return ifWritable(
      texts.pauseEffect &&
        button(label, () => openPause(definition, latest, view.refresh), { icon }),
      button(common.edit, () => openEdit(definition, latest, view.refresh), { icon: "edit" }),
      button(texts.remove ?? common.delete, () => openDelete(definition, latest), {
        icon: "trash",
      }),
    );
  }

  function syncNotice({ outOfSync }: S): Child {
    const repair = button(t.repair, () => openRepair(definition, latest, view.refresh), {
      small: true,
    });
    return (
      outOfSync && notice("warning", t.outOfSync, h("p", null, outOfSync), row(ifWritable(repair)))
    );
  }

  const view = load<S>(page, {
    everyMs: REFRESH_MS,
    fetch: (signal) => api.get<S>(pathOf(kind, name), { signal }),
    render(status): Child {
      latest = status;
      if (shownPaused !== status.paused) rerender(actions, options.actions?.(status), ownActions());
      shownPaused = status.paused;
      return [
        reasonNotice(status),
        syncNotice(status),
        options.content(status),
        settingsCard(definition, status),
        brokersCard(kind, status),
      ];
    },
  });
  const parent = { label: texts.title, href: `/${kind}s` };
  page.root.append(pageHeader(page, { title: name, parent, actions }), view.element);
}
