import { texts } from "../lib/i18n";

export const t = texts(
  {
    title: "Open transactions",
    description: "Half messages that their producers have neither committed nor rolled back.",
    exhausted: "Out of checks",
    noneExhausted: "No transaction has run out of checks",
    noneExhaustedHint:
      "A half message moves here after transactionCheckMax checks without a decision.",
    producerGroup: "Producer group",
    begun: "Begun",
    checks: "Checks",
    empty: "No open transactions",
    emptyHint: "A transactional message is listed here from its send until its commit or rollback.",
    resume: "Resume checks",
    confirm: "Resume the checks of this transaction?",
    consequence:
      "The broker resets the number of checks, and asks the producer again whether to commit or " +
      "roll back. A producer of the topic must be connected.",
    resumed: "The transaction checks start again.",
  },
  {
    title: "未决事务",
    description: "生产者尚未提交或回滚的半事务消息。",
    exhausted: "回查次数已用尽的消息",
    noneExhausted: "没有回查次数已用尽的事务",
    noneExhaustedHint: "半事务消息回查 transactionCheckMax 次仍无结果时，会移到这里。",
    producerGroup: "生产者组",
    begun: "开始时间",
    checks: "回查次数",
    empty: "没有未决事务",
    emptyHint: "事务消息从发送后到提交或回滚前，会列在这里。",
    resume: "恢复回查",
    confirm: "恢复该事务的回查？",
    consequence:
      "Broker 会重置回查次数，并再次向生产者询问提交还是回滚。该主题需要有在线的生产者。",
    resumed: "事务回查已重新开始。",
  },
);
