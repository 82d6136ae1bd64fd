# Prometheus alert rules for the scrape configuration in ../health.md.
groups:
  - name: steppe
    rules:
      - alert: SteppeAgentUnreachable
        expr: up{job="steppe"} == 0
        for: 2m
        labels: { severity: critical }
        annotations: { summary: "Prometheus cannot scrape {{ $labels.instance }}" }
      - alert: SteppeNoLeader
        expr: max(steppe_raft_leader) == 0
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "No server is the leader" }
      - alert: SteppeLeaderChanges
        expr: changes(steppe_raft_term[15m]) > 3
        for: 0m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} saw more than three elections in 15 minutes" }
      - alert: SteppeSlowCommits
        expr: nomad_nomad_raft_commit_time{quantile="0.99"} > 500
        for: 10m
        labels: { severity: warning }
        annotations: { summary: "Commits take over 500 ms on {{ $labels.instance }}" }
      - alert: SteppeNodeDown
        expr: steppe_nodes{status="down"} > 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $value }} nodes are down" }
      - alert: SteppeDiskFull
        expr: nomad_client_host_disk_used_percent > 90
        for: 10m
        labels: { severity: warning }
        annotations: { summary: "The disk of {{ $labels.host }} is over 90% full" }
      - alert: SteppeMemoryLow
        expr: nomad_client_host_memory_available / nomad_client_host_memory_total < 0.05
        for: 10m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.host }} has under 5% of its memory available" }
      - alert: SteppeJobCondition
        expr: steppe_job_conditions{severity="critical"} > 0
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "Job {{ $labels.exported_job }}: {{ $labels.kind }}. See steppe health" }
      - alert: SteppeJobNotPlaced
        expr: nomad_nomad_job_summary_queued > 0
        for: 10m
        labels: { severity: warning }
        annotations: { summary: "Group {{ $labels.task_group }} of job {{ $labels.exported_job }} cannot be placed" }
      - alert: SteppeAllocationsFail
        expr: delta(nomad_nomad_job_summary_failed[15m]) > 0
        for: 0m
        labels: { severity: warning }
        annotations: { summary: "Allocations of job {{ $labels.exported_job }} have failed" }
      - alert: SteppeTaskRestarts
        expr: increase(nomad_client_allocs_restart[15m]) > 3
        for: 0m
        labels: { severity: warning }
        annotations: { summary: "Task {{ $labels.task }} of job {{ $labels.exported_job }} keeps restarting" }
      - alert: SteppeTaskNearMemoryLimit
        expr: nomad_client_allocs_memory_usage / nomad_client_allocs_memory_allocated > 0.95
        for: 15m
        labels: { severity: warning }
        annotations: { summary: "Task {{ $labels.task }} of job {{ $labels.exported_job }} uses over 95% of its reserved memory" }
      - alert: SteppeCertificateExpiring
        expr: steppe_agent_tls_cert_expiring == 1
        for: 15m
        labels: { severity: warning }
        annotations: { summary: "The certificate of {{ $labels.instance }} expires soon" }
      - alert: SteppeChannelFailing
        expr: steppe_channel_failing == 1
        for: 6h
        labels: { severity: warning }
        annotations: { summary: "The machines get no updates: see steppe channel status" }
      - alert: SteppeGpuUnhealthy
        expr: steppe_client_gpu_healthy == 0
        for: 2m
        labels: { severity: warning }
        annotations: { summary: "GPU {{ $labels.gpu }} of {{ $labels.host }} is unhealthy" }
      - alert: SteppeGpuHot
        expr: steppe_client_gpu_temperature_celsius > 90
        for: 2m
        labels: { severity: critical }
        annotations: { summary: "GPU {{ $labels.gpu }} of {{ $labels.host }} is at {{ $value }} °C" }
      - alert: SteppeRolloutPaused
        expr: steppe_rollout_paused == 1
        for: 15m
        labels: { severity: warning }
        annotations: { summary: "A rollout is paused" }
