import { texts } from "../../lib/i18n";

export const t = texts(
  {
    title: "Memory and I/O",
    description:
      "Memory, CPU and disk are those of the whole process. Memory excludes the page cache.",
    memory: "Memory",
    budget: "Memory budget",
    of: "of ",
    diskRead: "Disk reads",
    diskWrite: "Disk writes",
    stored: "Messages in",
    delivered: "Messages out",
  },
  {
    title: "内存与 I/O",
    description: "内存、CPU 和磁盘数据针对整个进程。内存不含页缓存。",
    memory: "内存",
    budget: "内存预算",
    of: "上限 ",
    diskRead: "磁盘读",
    diskWrite: "磁盘写",
    stored: "消息流入",
    delivered: "消息流出",
  },
);
