// One broker's configuration.

import { button } from "../../components/button";
import { verbatim } from "../../components/excerpt";
import { selectField, textField } from "../../components/fields";
import { formDialog } from "../../components/form";
import { pageHeader } from "../../components/layout";
import { checkedChange } from "../../components/losses";
import { pagedTable } from "../../components/paged-table";
import { toast } from "../../components/toast";
import { badge, mono } from "../../components/values";
import type { RowOf } from "../../lib/api";
import { common } from "../../lib/common.texts";
import { type Child, h } from "../../lib/dom";
import type { Page } from "../../lib/router";
import { ifWritable } from "../../lib/session";
import { path } from "../../lib/url";
import { t } from "./texts";

/** `live`, `default` and `help` are known only for the keys of a Skylark broker. */
type Setting = RowOf<"broker config get", "config">;

const FLAGS = ["true", "false"];

function editSetting(address: string, setting: Setting, onChanged: () => void): void {
  const { key, value, help } = setting;
  const field = { name: "value", label: t.value, value, hint: t.onlyHere(address) };
  const isFlag = FLAGS.includes(value ?? "");
  formDialog({
    title: t.editKey(key),
    fields: [
      help && h("p", { lang: "en" }, help),
      isFlag ? selectField({ ...field, choices: FLAGS }) : textField(field),
    ],
    submitLabel: common.save,
    async submit(values) {
      const body = { key, value: values.text("value") ?? "" };
      toast(t.changed(key), await checkedChange("patch", path`/brokers/${address}/config`, body));
      onChanged();
    },
  });
}

function keyCell({ key, help }: Setting): Child {
  return [verbatim(key, "code"), help && h("p", { class: "hint", lang: "en" }, help)];
}

function valueCell(setting: Setting): Child {
  const usual = setting.default;
  const note = usual && usual !== setting.value && [t.defaultIs, mono(usual)];
  return [verbatim(setting.value, "code"), note && h("p", { class: "hint" }, note)];
}

export function brokerPage(page: Page): void {
  const address = page.param("address");
  function actions(setting: Setting): Child {
    if (setting.live === false) return badge(t.needsRestart);
    const edit = () => editSetting(address, setting, list.refresh);
    return ifWritable(button(common.edit, edit, { small: true, name: t.editKey(setting.key) }));
  }
  const list = pagedTable<Setting>(page, {
    label: t.configuration,
    path: path`/brokers/${address}/config`,
    field: "config",
    columns: [
      { label: t.key, key: "key", cell: keyCell },
      { label: t.value, cell: valueCell },
      { label: common.actions, actions: true, cell: actions },
    ],
    empty: { title: t.noKeys, hint: t.noKeysHint },
  });
  const parent = { label: t.title, href: "/brokers" };
  const header = pageHeader(page, { title: address, description: t.configuration, parent });
  page.root.append(header, list.element);
}
