# Scrapes a relay on the same host. For a relay on another host, set its
# SLUICE_ADMIN to a private address. List every node of a cluster.
global:
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: sluice
    scrape_interval: 15s
    static_configs:
      - targets: ["127.0.0.1:8788"]
