# The planner reads only the architecture, so this file needs no weights, data or output.
model: ./30b
data: {max_length: 4096}
batch_size: 64
steps: 1000
precision: bf16
