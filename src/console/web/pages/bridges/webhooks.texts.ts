import { texts } from "../../lib/i18n";

export const t = texts(
  {
    title: "Webhooks",
    description:
      "URLs with a token, through which other systems publish to a topic without a login.",
    empty: "No webhooks",
    emptyHint: "Create one, and give its URL to the system that sends the events.",
    create: "Create webhook",
    remove: "Revoke",
    deleteWarning: "The URL stops working at once. The messages that it has published stay.",
    tag: "Tag",
    raw: "The request's body",
    envelope: "JSON with body and headers",
    newToken: "Replace the token",
    newTokenHint: "The present URL stops working.",
    accepted: "Accepted calls",
    lastAccepted: "Last call",
  },
  {
    title: "Webhook 入口",
    description: "带令牌的 URL，其他系统无需登录即可通过它向主题发送消息。",
    empty: "没有 Webhook",
    emptyHint: "创建一个 Webhook，并将其地址配置到发送事件的系统中。",
    create: "创建 Webhook",
    remove: "吊销",
    deleteWarning: "该地址将立即失效。已发送的消息会保留。",
    tag: "Tag",
    raw: "请求体",
    envelope: "包含请求体和请求头的 JSON",
    newToken: "更换令牌",
    newTokenHint: "当前地址将失效。",
    accepted: "已接受的调用",
    lastAccepted: "最近调用",
  },
);
