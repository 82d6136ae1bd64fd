services:
  db: {image: busybox:1, command: sleep 9999, stop_signal: SIGKILL, volumes: [rows:/data]}
  web: {image: busybox:1, command: sleep 9999, stop_signal: SIGKILL, volumes: [./pages:/data]}
volumes: {rows: }
x-steppe: {standby_pause: 30s}
