services:
  db: {image: busybox:1, command: sleep 9999, stop_signal: SIGKILL, volumes: [./data:/data]}
x-steppe: {standby_pause: 30s}
