import { texts } from "../lib/i18n";

export const t = texts(
  {
    title: "Clients",
    description: "The members of each group. gRPC producers have no group; see Connections.",
    id: "Client ID",
    kind: "Kind",
    group: "Group",
    producer: "Producer",
    consumer: "Consumer",
    address: "Address",
    language: "Language",
    version: "Version",
    empty: "No clients are connected",
    emptyHint: "Start a producer or a consumer. It appears here after its first heartbeat.",
  },
  {
    title: "客户端",
    description: "各组的在线成员。gRPC 生产者不属于任何组，请查看“连接”。",
    id: "客户端 ID",
    kind: "类型",
    group: "所属组",
    producer: "生产者",
    consumer: "消费者",
    address: "地址",
    language: "语言",
    version: "版本",
    empty: "没有在线的客户端",
    emptyHint: "请启动生产者或消费者。客户端首次发送心跳后会显示在这里。",
  },
);
