topics:
  - {name: Orders, type: NORMAL, queues: 1}
  - {name: Steps, type: FIFO, queues: 2}

groups:
  - {name: stock}
  - {name: shipping}
  - {name: archive}
  - {name: steps, consumeMessageOrderly: true}

users:
  - name: to-Orders
    password: {file: secrets/to-Orders}
    acl:
      - {resource: "Topic:Orders", actions: [Pub]}
  - name: to-Steps
    password: {file: secrets/to-Steps}
    acl:
      - {resource: "Topic:Steps", actions: [Pub]}
  - name: stock
    password: {file: secrets/stock}
    acl:
      - {resource: "Topic:Orders", actions: [Sub]}
      - {resource: "Group:stock", actions: [Sub]}
  - name: shipping
    password: {file: secrets/shipping}
    acl:
      - {resource: "Topic:Orders", actions: [Sub]}
      - {resource: "Group:shipping", actions: [Sub]}
  - name: archive
    password: {file: secrets/archive}
    acl:
      - {resource: "Topic:Orders", actions: [Sub]}
      - {resource: "Group:archive", actions: [Sub]}
  - name: steps
    password: {file: secrets/steps}
    acl:
      - {resource: "Topic:Steps", actions: [Sub]}
      - {resource: "Group:steps", actions: [Sub]}
