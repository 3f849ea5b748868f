// The warnings of a plan that changes ordered topics, and the consent to its pause.

import { common } from "../lib/common.texts";
import type { Child } from "../lib/dom";
import { texts } from "../lib/i18n";
import { checkField, disclosure, numberField } from "./fields";
import { notice } from "./notice";

const t = texts(
  {
    consent:
      "Let ordered sends of stock remoting producers fail for one route poll (up to three while a name server is down)",
    routePoll: "Route poll (seconds)",
    routePollHint: "The time in which all clients learn a new route.",
  },
  {
    consent:
      "允许原生 Remoting 生产者的顺序消息在一个路由刷新周期内发送失败（NameServer 宕机时最多三个周期）",
    routePoll: "路由刷新周期（秒）",
    routePollHint: "所有客户端获取新路由所需的时间。",
  },
);

interface Plan {
  warnings?: string[] | null;
  pauseSeconds?: number | null;
}

export function routePollField(): HTMLElement {
  const labels = { label: t.routePoll, hint: t.routePollHint };
  const field = numberField({ name: "routePoll", ...labels, value: 35, max: 600 });
  return disclosure(common.advanced, field);
}

/** The check box is named allowPause, and must be ticked if it is there. */
export function planWarnings({ warnings, pauseSeconds }: Plan): Child {
  return [
    warnings?.map((text) => notice("warning", text.replace(/^warning: /, ""))),
    Boolean(pauseSeconds) && checkField({ name: "allowPause", label: t.consent, required: true }),
  ];
}
