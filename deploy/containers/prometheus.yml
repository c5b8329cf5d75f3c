# A Prometheus configuration for the pods of kubernetes.yaml, in all namespaces. Copy its scrape_configs entry into your
# own. Each cluster gets the job label holdfast-NAMESPACE, because the alert rules expect one job for each cluster, with
# a name that begins with "holdfast".
scrape_configs:
  - job_name: holdfast
    scrape_interval: 15s
    # For the names of users, set HOLDFAST_METRICS_TOKEN_HASH on the nodes to the SHA-256 of a token, and add:
    # authorization: {credentials: TOKEN}
    kubernetes_sd_configs:
      - role: pod
        selectors: [{role: pod, label: app.kubernetes.io/name=holdfast}]
    relabel_configs:
      - {source_labels: [__meta_kubernetes_pod_container_port_name], regex: http, action: keep}
      - {source_labels: [__meta_kubernetes_pod_annotation_prometheus_io_scheme], regex: "(https?)", target_label: __scheme__}
      - {source_labels: [__meta_kubernetes_namespace], replacement: holdfast-$1, target_label: job}
      - {source_labels: [__meta_kubernetes_pod_name], target_label: instance}
