# The planner reads only the architecture, so this file needs no weights, data or output.
model: ./70b
data: {max_length: 8192}
batch_size: 256
steps: 1000
precision: bf16
