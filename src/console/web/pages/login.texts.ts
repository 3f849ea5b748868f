import { texts } from "../lib/i18n";

export const t = texts(
  {
    title: "Log in",
    description: "Use a user of this cluster. Its permissions apply in the console too.",
    username: "User name",
    password: "Password",
    refused: "The user name or the password is wrong, or the user is disabled.",
  },
  {
    title: "登录",
    description: "请使用本集群的用户登录，其权限同样适用于控制台。",
    username: "用户名",
    password: "密码",
    refused: "用户名或密码错误，或该用户已被禁用。",
  },
);
