# The autoscaler may launch up to three nodes with two CPUs each, as processes on this machine.
idle_timeout: 3s
types:
  small: {provider: local, cpus: 2, memory: 1GB, max: 3, options: [--object-memory, 64MiB]}
