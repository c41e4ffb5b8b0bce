# Scrapes a head on this machine that was started with --dashboard-port 9300.
# The head serves the metrics of all nodes and gateways.
scrape_configs:
  - job_name: troupe
    scrape_interval: 15s
    static_configs:
      - targets: ["127.0.0.1:9300"]
    authorization:
      credentials_file: /etc/prometheus/troupe.token  # from `troupe user add prometheus --role viewer`
