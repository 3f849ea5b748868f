// One message: its body, fields, properties and story.

import { button } from "../../components/button";
import { copyButton } from "../../components/copy";
import { printable, verbatim } from "../../components/excerpt";
import { confirmDialog } from "../../components/form";
import { card, facts, pageHeader, row, stack } from "../../components/layout";
import { load } from "../../components/load";
import { emptyState, notice } from "../../components/notice";
import { toast } from "../../components/toast";
import * as show from "../../components/values";
import { whyButton } from "../../components/why";
import { type Answer, api, ApiError, type Result } from "../../lib/api";
import { common } from "../../lib/common.texts";
import { type Child, h, replace } from "../../lib/dom";
import { may } from "../../lib/rights";
import { navigate, type Page } from "../../lib/router";
import { path, withQuery } from "../../lib/url";
import { DLQ_PREFIX, maySettle, resendDialog } from "../dead-letters/resend";
import { confirmResume, EXHAUSTED_TOPIC } from "../transactions";
import { t as transactions } from "../transactions.texts";
import { bodyView } from "./body";
import { openEditor } from "./edit";
import { propertiesCard } from "./properties";
import { fetchStory, storyCard } from "./story";
import { t } from "./texts";

type Message = Required<
  Result<
    "message show",
    | "msgId"
    | "offsetId"
    | "topic"
    | "queueId"
    | "queueOffset"
    | "commitLogOffset"
    | "reconsumeTimes"
    | "bornTimestamp"
    | "storeTimestamp"
    | "bornHost"
    | "storeHost"
    | "bodySize"
    | "properties"
  >
>;

/** Where brokers keep delayed and half messages, which consumers cannot see. */
const HOLDING_TOPICS = ["rmq_sys_wheel_timer", "SCHEDULE_TOPIC_XXXX", "RMQ_SYS_TRANS_HALF_TOPIC"];

function isHeld({ topic }: Message): boolean {
  return HOLDING_TOPICS.includes(topic);
}

function realTopic({ topic, properties }: Message): string {
  return properties.find(({ name }) => name === "REAL_TOPIC")?.value ?? topic;
}

/** The message is null if only its story can be found. */
type Found = Answer & { message: Message | null };

async function fetchMessage(page: Page, signal: AbortSignal): Promise<Found> {
  const url = path`/topics/${page.param("topic")}/messages/${page.param("id")}`;
  try {
    const message = await api.get<Message>(url, { signal });
    return { ...message, message };
  } catch (error) {
    if (!(error instanceof ApiError) || error.status !== 404) throw error;
    const story = await fetchStory(page, signal).catch(() => null);
    if (!story?.events.length) throw error;
    return { command: story.command ?? null, message: null };
  }
}

function confirmSendAgain(topic: string, id: string): void {
  confirmDialog({
    title: t.sendAgainTitle,
    message: t.sendAgainText(topic),
    confirmLabel: t.sendAgain,
    why: whyButton({ about: "send", topic }),
    async action() {
      const url = path`/topics/${topic}/messages/${id}/resend`;
      const answer = await api.post<Result<"message resend">>(url, { body: {} });
      toast([t.sentAgain, answer.sent.map(({ msgId }) => show.messageLink(topic, msgId))], answer);
    },
  });
}

function actionFor(message: Message): Child {
  const { topic, offsetId } = message;
  if (isHeld(message)) return null;
  if (topic === EXHAUSTED_TOPIC) {
    const resume = () => confirmResume(realTopic(message), offsetId);
    return may("Update", "Topic", realTopic(message)) && button(transactions.resume, resume);
  }
  const group = topic.startsWith(DLQ_PREFIX) && topic.slice(DLQ_PREFIX.length);
  if (!(group ? maySettle(group) : may("Pub", "Topic", topic))) return null;
  const onSent = () => group && navigate(path`/dead-letters/${group}`);
  const confirm = group
    ? () => resendDialog(group, [offsetId], onSent)
    : () => confirmSendAgain(topic, offsetId);
  return row(
    button(t.sendAgain, confirm, { icon: "send" }),
    may("Pub", "Topic") &&
      button(t.edit, () => openEditor(topic, offsetId, onSent), { icon: "edit" }),
  );
}

function detailsCard(message: Message): HTMLElement {
  return card(
    { title: t.details },
    facts([
      [t.id, row(verbatim(message.msgId, "code"), copyButton(message.msgId, t.copyId))],
      [common.topic, show.topicLink(isHeld(message) ? realTopic(message) : message.topic)],
      isHeld(message) && [t.heldIn, show.mono(message.topic)],
      [t.tag, verbatim(message.tags)],
      [t.keys, verbatim(message.keys)],
      [t.size, show.bytes(message.bodySize)],
      [t.born, show.time(message.bornTimestamp, true)],
      [t.stored, show.time(message.storeTimestamp, true)],
      [common.broker, show.text(message.brokerName)],
      [common.queue, show.number(message.queueId)],
      [t.offset, show.number(message.queueOffset)],
      [t.retries, show.number(message.reconsumeTimes)],
      [t.bornHost, show.mono(message.bornHost.replace(/:0$/, ""))],
      [t.storeHost, show.mono(message.storeHost)],
      [t.logOffset, show.number(message.commitLogOffset)],
      [t.offsetId, show.mono(message.offsetId)],
    ]),
  );
}

export function messagePage(page: Page): void {
  const [topic, id] = [page.param("topic"), page.param("id")];
  const actions = h("div");

  function render({ message }: Found): Child {
    const hidden = { icon: "clock", title: t.notInTopic, hint: t.notInTopicHint } as const;
    replace(actions, message && actionFor(message));
    const main = message
      ? [card({ title: t.body }, bodyView(page, topic, id)), detailsCard(message)]
      : card({}, emptyState(hidden));
    const side = [storyCard(page), message && propertiesCard(message.properties)];
    return [
      message && isHeld(message) && notice("info", t.notInTopic, t.notInTopicHint),
      h("div", { class: "message-columns" }, stack(main), stack(side)),
    ];
  }

  const parent = { label: printable(topic), href: withQuery("/messages", { topic }) };
  page.root.append(
    pageHeader(page, { title: t.title, parent, actions }),
    load(page, { fetch: (signal) => fetchMessage(page, signal), render }).element,
  );
}
